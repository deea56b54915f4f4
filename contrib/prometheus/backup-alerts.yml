# Alert rules for a site with [backup]. Load them beside alerts.yml.
groups:
  - name: quorate-backup
    rules:
      - alert: QuorateBackupNotRestorable
        expr: max without (instance) (quorate_backup_problem{code=~"backup-(archive-behind|missing|test-failed)"})
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "The database's latest changes may not be restorable ({{ $labels.code }}). `quorate status` shows the cause."
      - alert: QuorateBackupProblem
        expr: max without (instance) (quorate_backup_problem{code!~"backup-(archive-behind|missing|test-failed)"})
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The database's backups need attention ({{ $labels.code }}). `quorate status` shows the cause."
