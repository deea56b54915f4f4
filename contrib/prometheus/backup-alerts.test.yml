# promtool test rules backup-alerts.test.yml
rule_files: [backup-alerts.yml, alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'quorate_backup_problem{code="backup-missing",instance="n1"}', values: _ 1x40}
      - {series: 'quorate_backup_problem{code="backup-overdue",instance="n1"}', values: _ 1x40}
      - {series: 'quorate_blocked{what="quorate-backup-jobs",code="backup-overdue",instance="n1"}', values: _ 1x40}
    alert_rule_test:
      - {alertname: QuorateBackupNotRestorable, eval_time: 10m}
      - {alertname: QuorateBlocked, eval_time: 20m}
      - alertname: QuorateBackupNotRestorable
        eval_time: 20m
        exp_alerts:
          - exp_labels: {code: "backup-missing", severity: "critical"}
            exp_annotations: {summary: "The database's latest changes may not be restorable (backup-missing). `quorate status` shows the cause."}
      - alertname: QuorateBackupProblem
        eval_time: 20m
        exp_alerts:
          - exp_labels: {code: "backup-overdue", severity: "warning"}
            exp_annotations: {summary: "The database's backups need attention (backup-overdue). `quorate status` shows the cause."}
