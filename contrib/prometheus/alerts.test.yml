# promtool test rules alerts.test.yml
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'quorate_up{instance="n1"}', values: 1 0x40}
    alert_rule_test:
      - {alertname: QuorateDaemonDown, eval_time: 0m}
      - alertname: QuorateDaemonDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: "n1", severity: "critical"}
            exp_annotations: {summary: "The daemon or the web server on n1 does not answer."}
  - interval: 1m
    input_series:
      - {series: 'quorate_quorum{instance="n1"}', values: 1 0x40}
    alert_rule_test:
      - {alertname: QuorateNoQuorum, eval_time: 0m}
      - alertname: QuorateNoQuorum
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: "n1", severity: "critical"}
            exp_annotations: {summary: "n1 has no quorum. `quorate status` shows how to restore it."}
  - interval: 1m
    input_series:
      - {series: 'quorate_blocked{what="db",code="no-eligible-node",instance="n1"}', values: _ 1x40}
    alert_rule_test:
      - {alertname: QuorateBlocked, eval_time: 0m}
      - alertname: QuorateBlocked
        eval_time: 20m
        exp_alerts:
          - exp_labels: {what: "db", code: "no-eligible-node", severity: "critical"}
            exp_annotations: {summary: "db waits for an operator (no-eligible-node). `quorate status` shows the fix."}
  - interval: 1m
    input_series:
      - {series: 'quorate_galera_problem{resource="galera",node="n2",code="galera-flow-control",effect="writes",instance="n1"}', values: _ 1x40}
      - {series: 'quorate_galera_problem{resource="galera",node="n3",code="galera-disk-low",effect="redundancy",instance="n1"}', values: _ 1x40}
      - {series: 'quorate_blocked{what="galera",code="galera-disk-low",instance="n1"}', values: _ 1x40}
    alert_rule_test:
      - {alertname: QuorateGaleraWritesStopped, eval_time: 0m}
      - alertname: QuorateGaleraWritesStopped
        eval_time: 20m
        exp_alerts:
          - exp_labels: {resource: "galera", node: "n2", code: "galera-flow-control", severity: "critical"}
            exp_annotations: {summary: "Clients of galera cannot write (galera-flow-control). `quorate status` shows the cause and the fix."}
      - {alertname: QuorateGaleraDegraded, eval_time: 0m}
      - alertname: QuorateGaleraDegraded
        eval_time: 20m
        exp_alerts:
          - exp_labels: {resource: "galera", node: "n3", severity: "warning"}
            exp_annotations: {summary: "The redundancy of galera is reduced or at risk. `quorate status` shows the cause and the fix."}
      - {alertname: QuorateBlocked, eval_time: 20m}
  - interval: 1m
    input_series:
      - {series: 'ha_cluster_pacemaker_nodes{node="n2",status="online",type="member",instance="n1"}', values: 1 0x40}
    alert_rule_test:
      - {alertname: QuorateNodeOffline, eval_time: 0m}
      - alertname: QuorateNodeOffline
        eval_time: 20m
        exp_alerts:
          - exp_labels: {node: "n2", severity: "warning"}
            exp_annotations: {summary: "Node n2 is offline."}
  - interval: 1m
    input_series:
      - {series: 'ha_cluster_pacemaker_stonith_enabled{instance="n1"}', values: 1 0x40}
    alert_rule_test:
      - {alertname: QuorateFencingDisabled, eval_time: 0m}
      - alertname: QuorateFencingDisabled
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "warning"}
            exp_annotations: {summary: "Fencing is disabled, so a resource can run on two nodes."}
  - interval: 1m
    input_series:
      - {series: 'quorate_fence_device_healthy{device="ipmi",instance="n1"}', values: 1 0x40}
    alert_rule_test:
      - {alertname: QuorateFenceDeviceUnhealthy, eval_time: 0m}
      - alertname: QuorateFenceDeviceUnhealthy
        eval_time: 20m
        exp_alerts:
          - exp_labels: {device: "ipmi", severity: "warning"}
            exp_annotations: {summary: "Fence device ipmi is failed or stopped. Run `quorate fence check`."}
  - interval: 1m
    input_series:
      - {series: 'ha_cluster_pacemaker_fail_count{node="n1",resource="db",instance="n1"}', values: 0 1x40}
    alert_rule_test:
      - {alertname: QuorateResourceFailed, eval_time: 0m}
      - alertname: QuorateResourceFailed
        eval_time: 20m
        exp_alerts:
          - exp_labels: {node: "n1", resource: "db", severity: "warning"}
            exp_annotations: {summary: "db has failed on n1. Correct the cause, then run `quorate cleanup`."}
  - interval: 1m
    input_series:
      - {series: 'quorate_link_up{link="1",peer="n2",instance="n1"}', values: 1 0x40}
      - {series: 'quorate_link_up{link="2",peer="n2",instance="n1"}', values: 1x41}
      - {series: 'quorate_link_up{link="1",peer="n3",instance="n1"}', values: 0x41}
    alert_rule_test:
      - {alertname: QuorateLinkDown, eval_time: 0m}
      - alertname: QuorateLinkDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: {link: "1", peer: "n2", instance: "n1", severity: "warning"}
            exp_annotations: {summary: "Heartbeat link 1 from n1 to n2 is down."}
  - interval: 1m
    input_series:
      - {series: 'quorate_commit_seconds_sum{instance="n1"}', values: 0+5x40}
      - {series: 'quorate_commit_seconds_count{instance="n1"}', values: 0+10x40}
    alert_rule_test:
      - {alertname: QuorateSlowCommits, eval_time: 0m}
      - alertname: QuorateSlowCommits
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: "n1", severity: "warning"}
            exp_annotations: {summary: "Commits are slow on n1. Check the disks and the heartbeat networks."}
  - interval: 1m
    input_series:
      - {series: 'quorate_certificate_expiry_timestamp_seconds{instance="n1"}', values: 2592600x41}
    alert_rule_test:
      - {alertname: QuorateCertificateExpires, eval_time: 0m}
      - alertname: QuorateCertificateExpires
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: "n1", severity: "warning"}
            exp_annotations: {summary: "The certificate of n1 expires within 30 days. See `quorate certificate`."}
  - interval: 1m
    input_series:
      - {series: 'quorate_maintenance{instance="n1"}', values: 0 1x40}
    alert_rule_test:
      - {alertname: QuorateMaintenance, eval_time: 0m}
      - alertname: QuorateMaintenance
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: "info"}
            exp_annotations: {summary: "The cluster is in maintenance mode, so nothing is recovered."}
  - interval: 1m
    input_series:
      - {series: 'quorate_failover_timestamp_seconds{node="n1",instance="n1"}', values: _ -5000x10 1000x30}
    alert_rule_test:
      - {alertname: QuorateFailover, eval_time: 0m}
      - alertname: QuorateFailover
        eval_time: 20m
        exp_alerts:
          - exp_labels: {node: "n1", severity: "info"}
            exp_annotations: {summary: "There was a failover from n1. `quorate history` has the details."}
  - interval: 1m
    input_series:
      - {series: 'quorate_galera_receive_queue{instance="n1",node="n2"}', values: 0 500x40}
    alert_rule_test:
      - {alertname: QuorateGaleraQueue, eval_time: 0m}
      - alertname: QuorateGaleraQueue
        eval_time: 20m
        exp_alerts:
          - exp_labels: {node: "n2", severity: "warning"}
            exp_annotations: {summary: "The Galera server on n2 applies transactions too slowly. Check its disk and load."}
  - interval: 1m
    input_series:
      - {series: 'quorate_galera_flow_control_paused_seconds_total{instance="n1",node="n2",resource="db"}', values: 0+30x40}
    alert_rule_test:
      - {alertname: QuorateGaleraFlowControl, eval_time: 0m}
      - alertname: QuorateGaleraFlowControl
        eval_time: 20m
        exp_alerts:
          - exp_labels: {resource: "db", severity: "warning"}
            exp_annotations: {summary: "Flow control pauses the writes of db for more than 10 % of the time. The server with the longest queue is the cause."}
  - interval: 1m
    input_series:
      - {series: 'quorate_rabbitmq_alarm{instance="n1",node="n2",kind="disk"}', values: _ 1x40}
    alert_rule_test:
      - {alertname: QuorateRabbitmqAlarm, eval_time: 0m}
      - alertname: QuorateRabbitmqAlarm
        eval_time: 20m
        exp_alerts:
          - exp_labels: {node: "n2", kind: "disk", severity: "critical"}
            exp_annotations: {summary: "The broker on n2 has a disk alarm, so all publishers are blocked."}
  - interval: 1m
    input_series:
      - {series: 'quorate_backend_state{instance="n1",service="nova",server="n2",state="down"}', values: 0 1x40}
      - {series: 'quorate_backend_state{instance="n1",service="galera",server="n2",state="disabled"}', values: 1x40}
    alert_rule_test:
      - {alertname: QuorateBackendDown, eval_time: 0m}
      - alertname: QuorateBackendDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: {service: "nova", server: "n2", severity: "warning"}
            exp_annotations: {summary: "nova on n2 fails HAProxy's health check."}
  - interval: 1m
    input_series:
      - {series: 'quorate_backend_state{instance="n1",service="nova",server="n1",state="up"}', values: 1 0x40}
      - {series: 'quorate_backend_state{instance="n1",service="galera",server="n1",state="up"}', values: 0x40}
      - {series: 'quorate_backend_state{instance="n1",service="galera",server="n2",state="up"}', values: 1x40}
    alert_rule_test:
      - {alertname: QuorateServiceDown, eval_time: 0m}
      - alertname: QuorateServiceDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: {service: "nova", severity: "critical"}
            exp_annotations: {summary: "HAProxy has no working server for nova."}
  - interval: 1m
    input_series:
      - {series: 'quorate_service_readable{instance="n1",service="rabbitmq"}', values: 1 0x40}
    alert_rule_test:
      - {alertname: QuorateServiceUnreadable, eval_time: 0m}
      - alertname: QuorateServiceUnreadable
        eval_time: 20m
        exp_alerts:
          - exp_labels: {instance: "n1", service: "rabbitmq", severity: "warning"}
            exp_annotations: {summary: "n1 cannot read the state of rabbitmq, so its alerts cannot fire. The Site view of the web page shows why."}
  - interval: 1m
    input_series:
      - {series: 'quorate_blocked{what="credentials of c1",code="renewal-failed",instance="n1"}', values: 1x40}
      - {series: 'quorate_credential_expiry_timestamp_seconds{node="c1",name="broker",instance="n1"}', values: 606000x40}
      - {series: 'quorate_credential_expiry_timestamp_seconds{node="c1",name="token-keys",instance="n1"}', values: 200000x40}
    alert_rule_test:
      - {alertname: QuorateBlocked, eval_time: 35m}
      - {alertname: QuorateRenewalProblem, eval_time: 10m}
      - {alertname: QuorateCredentialExpires, eval_time: 10m}
      - alertname: QuorateRenewalProblem
        eval_time: 35m
        exp_alerts:
          - exp_labels: {what: "credentials of c1", code: "renewal-failed", severity: "warning"}
            exp_annotations: {summary: "The credentials of c1 are not renewed (renewal-failed). `quorate status` shows the fix."}
      - alertname: QuorateCredentialExpires
        eval_time: 35m
        exp_alerts:
          - exp_labels: {node: "c1", name: "broker", severity: "critical"}
            exp_annotations: {summary: "The certificate `broker` of c1 expires within 7 days. `quorate status` shows the fix."}
