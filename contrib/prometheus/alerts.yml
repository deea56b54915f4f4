# Alert rules for Quorate. Scrape `quorate web` on every node, in a job named "quorate". With several clusters, add a label for each.
groups:
  - name: quorate
    rules:
      - alert: QuorateDaemonDown
        expr: quorate_up == 0 or up{job="quorate"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The daemon or the web server on {{ $labels.instance }} does not answer."
      - alert: QuorateNoQuorum
        expr: quorate_quorum == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no quorum. `quorate status` shows how to restore it."
      - alert: QuorateBlocked
        expr: max without (instance) (quorate_blocked{code!~"renewal-.*"} unless on (instance, code) (quorate_galera_problem or quorate_backup_problem))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.what }} waits for an operator ({{ $labels.code }}). `quorate status` shows the fix."
      - alert: QuorateGaleraWritesStopped
        expr: max without (instance, effect) (quorate_galera_problem{effect="writes"})
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Clients of {{ $labels.resource }} cannot write ({{ $labels.code }}). `quorate status` shows the cause and the fix."
      - alert: QuorateGaleraDegraded
        expr: max without (instance, effect, code) (quorate_galera_problem{effect="redundancy"})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The redundancy of {{ $labels.resource }} is reduced or at risk. `quorate status` shows the cause and the fix."
      - alert: QuorateGaleraQueue
        expr: max without (instance) (quorate_galera_receive_queue) > 100
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The Galera server on {{ $labels.node }} applies transactions too slowly. Check its disk and load."
      - alert: QuorateGaleraFlowControl
        expr: max without (instance, node) (rate(quorate_galera_flow_control_paused_seconds_total[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Flow control pauses the writes of {{ $labels.resource }} for more than 10 % of the time. The server with the longest queue is the cause."
      - alert: QuorateRabbitmqAlarm
        expr: max without (instance) (quorate_rabbitmq_alarm)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The broker on {{ $labels.node }} has a {{ $labels.kind }} alarm, so all publishers are blocked."
      - alert: QuorateBackendDown
        expr: max without (instance, state) (quorate_backend_state{state="down"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.service }} on {{ $labels.server }} fails HAProxy's health check."
      - alert: QuorateServiceDown
        expr: max without (instance, server, state) (quorate_backend_state{state="up"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "HAProxy has no working server for {{ $labels.service }}."
      - alert: QuorateServiceUnreadable
        expr: quorate_service_readable == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot read the state of {{ $labels.service }}, so its alerts cannot fire. The Site view of the web page shows why."
      - alert: QuorateNodeOffline
        expr: min without (instance, status, type) (ha_cluster_pacemaker_nodes{status="online"}) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} is offline."
      - alert: QuorateFencingDisabled
        expr: min without (instance) (ha_cluster_pacemaker_stonith_enabled) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Fencing is disabled, so a resource can run on two nodes."
      - alert: QuorateFenceDeviceUnhealthy
        expr: min without (instance) (quorate_fence_device_healthy) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Fence device {{ $labels.device }} is failed or stopped. Run `quorate fence check`."
      - alert: QuorateResourceFailed
        expr: max without (instance) (ha_cluster_pacemaker_fail_count) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.resource }} has failed on {{ $labels.node }}. Correct the cause, then run `quorate cleanup`."
      - alert: QuorateLinkDown
        expr: quorate_link_up == 0 and ignoring (link) max without (link) (quorate_link_up) == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Heartbeat link {{ $labels.link }} from {{ $labels.instance }} to {{ $labels.peer }} is down."
      - alert: QuorateSlowCommits
        expr: rate(quorate_commit_seconds_sum[10m]) / rate(quorate_commit_seconds_count[10m]) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Commits are slow on {{ $labels.instance }}. Check the disks and the heartbeat networks."
      - alert: QuorateCertificateExpires
        expr: quorate_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires within 30 days. See `quorate certificate`."
      - alert: QuorateRenewalProblem
        expr: max without (instance) (quorate_blocked{code=~"renewal-.*"})
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.what }} are not renewed ({{ $labels.code }}). `quorate status` shows the fix."
      - alert: QuorateCredentialExpires
        expr: min without (instance) (quorate_credential_expiry_timestamp_seconds{name!="token-keys"}) - time() < 7 * 86400
        labels: {severity: critical}
        annotations:
          summary: "The certificate `{{ $labels.name }}` of {{ $labels.node }} expires within 7 days. `quorate status` shows the fix."
      - alert: QuorateMaintenance
        expr: max without (instance) (quorate_maintenance) == 1
        for: 15m
        labels: {severity: info}
        annotations:
          summary: "The cluster is in maintenance mode, so nothing is recovered."
      - alert: QuorateFailover
        expr: time() - max without (instance) (quorate_failover_timestamp_seconds) < 900
        labels: {severity: info}
        annotations:
          summary: "There was a failover from {{ $labels.node }}. `quorate history` has the details."
