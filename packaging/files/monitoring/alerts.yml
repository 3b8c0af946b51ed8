# Alert rules for Prometheus. Each runbook_url says what to do. The job that asks the servers is
# called kalamdb: see docs/operate/monitoring.md.
groups:
  - name: kalamdb-server
    rules:
      - alert: KalamdbDown
        expr: 'up{job="kalamdb"} == 0'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} is not responding'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbdown
      - alert: KalamdbRestarts
        expr: 'changes(process_start_time_seconds{job="kalamdb"}[15m]) >= 3'
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} keeps restarting'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbrestarts
      - alert: KalamdbAlarm
        expr: 'kalamdb_alarm == 1'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} reports {{ $labels.code }} {{ $labels.storage }}'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbalarm
      - alert: KalamdbFaults
        expr: >-
          sum by (job, instance, code)
          (increase(kalamdb_statement_errors_total{code=~"INTERNAL|CORRUPTION"}[10m])) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: 'statements on {{ $labels.instance }} are failing with {{ $labels.code }}'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbfaults
      - alert: KalamdbStatementsFail
        expr: >-
          sum by (job, instance) (rate(kalamdb_statements_failed_total[5m])) / sum by (job,
          instance) (rate(kalamdb_statements_total[5m])) > 0.2
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | humanizePercentage }} of the statements on {{ $labels.instance }} are failing'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbstatementsfail
      - alert: KalamdbSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le)
          (rate(kalamdb_statement_duration_seconds_bucket{kind=~"SELECT|INSERT|UPDATE|DELETE"}[10m])))
          > 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '1% of the statements on {{ $labels.instance }} take longer than {{ $value | humanizeDuration }}'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbslow
      - alert: KalamdbDiskSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le)
          (rate(kalamdb_sync_duration_seconds_bucket[10m]))) > 0.25
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '1% of the disk syncs on {{ $labels.instance }} take longer than {{ $value | humanizeDuration }}'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbdiskslow
      - alert: KalamdbDiskFills
        expr: >-
          kalamdb_disk_free_bytes / kalamdb_disk_size_bytes < 0.1 or (kalamdb_disk_free_bytes
          / kalamdb_disk_size_bytes < 0.4 and predict_linear(kalamdb_disk_free_bytes[6h],
          86400) < 0)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'the disk of {{ $labels.instance }} is nearly full, or will be within a day'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbdiskfills
      - alert: KalamdbCompactionBehind
        expr: 'kalamdb_store_top_files > 200'
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'compaction on {{ $labels.instance }} can''t keep up with writes'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbcompactionbehind
      - alert: KalamdbConnectionsFull
        expr: 'kalamdb_connections / kalamdb_connections_limit > 0.9'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} is at {{ $value | humanizePercentage }} of its connection limit'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbconnectionsfull
      - alert: KalamdbCertificateExpires
        expr: >-
          kalamdb_certificate_expiry_timestamp_seconds - time()
          < clamp_max(kalamdb_certificate_lifetime_seconds / 4, 21 * 86400)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'the certificate of {{ $labels.domain }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbcertificateexpires
      - alert: KalamdbFailedLogins
        expr: 'sum by (job, instance) (rate(kalamdb_logins_failed_total[10m])) > 0.5'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'many logins are failing on {{ $labels.instance }}'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbfailedlogins
      - alert: KalamdbMailLost
        expr: 'increase(kalamdb_mails_lost_total[1h]) > 0'
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: 'mails to users were given up on {{ $labels.instance }}'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbmaillost
      - alert: KalamdbJobsFail
        expr: 'increase(kalamdb_jobs_failed_total[1h]) > 0'
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: 'jobs are failing on {{ $labels.instance }}'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbjobsfail
      - alert: KalamdbBackupOld
        expr: 'kalamdb_backup_age_seconds > 48 * 3600'
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: 'the newest backup of {{ $labels.instance }} is {{ $value | humanizeDuration }} old'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbbackupold
      - alert: KalamdbBackupBehind
        expr: 'kalamdb_backup_shipping_delay_seconds > 60'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'a continuous backup of {{ $labels.instance }} is {{ $value | humanizeDuration }} behind'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbbackupbehind
      - alert: KalamdbBackupDamaged
        expr: 'kalamdb_backup_trials_failed > 0'
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: 'a backup of {{ $labels.instance }} failed its trial restore'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbbackupdamaged
      - alert: KalamdbErasureStuck
        expr: 'kalamdb_erasure_age_seconds > 3600'
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: 'an erasure on {{ $labels.instance }} has not finished for {{ $value | humanizeDuration }}'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdberasurestuck
  - name: kalamdb-flows
    rules:
      - alert: KalamdbFlowBehind
        expr: 'kalamdb_flow_lag_seconds{scope="app"} > 600'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'a flow on {{ $labels.instance }} is {{ $value | humanizeDuration }} behind'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbflowbehind
      - alert: KalamdbFlowStopped
        expr: 'kalamdb_flows_stopped{scope="app"} > 0'
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} flows have stopped'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbflowstopped
      - alert: KalamdbFlowStepsFail
        expr: 'rate(kalamdb_flow_step_retries_total{scope="app"}[15m]) > 0.5 * rate(kalamdb_flow_runs_completed_total{scope="app"}[15m])'
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'many steps of flows fail on {{ $labels.instance }}'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbflowstepsfail
      - alert: KalamdbFlowDeadLetters
        expr: 'kalamdb_flow_dead_letters{scope="app"} > 0'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} runs of flows have failed on {{ $labels.instance }}'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbflowdeadletters
  - name: kalamdb-cluster
    rules:
      - alert: KalamdbNodeAway
        expr: 'kalamdb_cluster_nodes_away > 0'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} can''t reach {{ $value }} nodes'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbnodeaway
      - alert: KalamdbNoLeader
        expr: 'kalamdb_cluster_shards_without_leader > 0'
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: '{{ $value }} shards have no leader'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbnoleader
      - alert: KalamdbNoQuorum
        expr: 'increase(kalamdb_cluster_no_quorum_total[5m]) > 0'
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} can''t reach a quorum'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbnoquorum
      - alert: KalamdbNodeBehind
        expr: 'kalamdb_cluster_entries_behind > 10000'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} is falling behind the other nodes'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbnodebehind
      - alert: KalamdbClocksApart
        expr: 'kalamdb_cluster_clock_offset > 250'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'the clock of {{ $labels.instance }} is {{ $value }} ms off that of another node'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbclocksapart
      - alert: KalamdbFilesMissing
        expr: 'kalamdb_cold_files_missing > 0'
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} is missing {{ $value }} files'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbfilesmissing
      - alert: KalamdbFilesLost
        expr: 'max by (job) (kalamdb_cold_files_lost) > 0'
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'no node has an intact copy of {{ $value }} files'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbfileslost
  - name: kalamdb-topics
    rules:
      - alert: KalamdbTopicLag
        expr: 'max by (job, topic) (kalamdb_topic_lag_seconds) > 3600'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'a message of topic {{ $labels.topic }} has been unacknowledged for {{ $value | humanizeDuration }}'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbtopiclag
      - alert: KalamdbTopicDeliveriesFail
        expr: >-
          sum by (job, topic) (rate(kalamdb_topic_delivery_failures_total[15m]))
          / sum by (job, topic) (rate(kalamdb_topic_deliveries_total[15m])) > 0.2
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $value | humanizePercentage }} of the deliveries of topic {{ $labels.topic }} are failing'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbtopicdeliveriesfail
      - alert: KalamdbTopicDeadLetters
        expr: 'sum by (job, topic) (increase(kalamdb_topic_messages_given_up_total[1h])) > 0'
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: 'topic {{ $labels.topic }} has new dead letters'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbtopicdeadletters
      - alert: KalamdbTopicBlocked
        expr: 'sum by (job, topic) (kalamdb_topic_blocked_shards) > 0'
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'changes can''t be copied to topic {{ $labels.topic }}'
          runbook_url: https://github.com/kalamdb/kalamdb-go/blob/main/docs/operate/monitoring.md#kalamdbtopicblocked
