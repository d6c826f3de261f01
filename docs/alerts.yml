# Alerts for Prometheus. In prometheus.yml: rule_files: ["alerts.yml"]. The job is called "dunlin", as in docs/operating.md.
groups:
  - name: dunlin
    rules:
      - alert: DunlinNodeDown
        expr: up{job="dunlin"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not answer. Look at its log."

      - alert: DunlinNodeRestarts
        expr: resets(dunlin_uptime_seconds[1h]) > 1
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has restarted {{ $value }} times within an hour. The end of each run is in its log; if it says nothing, the kernel may have OOM-killed the node (`journalctl -k`)."

      - alert: DunlinMemory
        expr: dunlin_memory_bytes > 0.9 * dunlin_memory_limit_bytes
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanize1024 }}B, more than 90 % of the memory that it may use. At the limit the kernel OOM-kills it."

      - alert: DunlinClientMemory
        expr: increase(dunlin_client_memory_disconnected_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has disconnected clients because memory was short. Its log names them."

      - alert: DunlinPeerUnreachable
        expr: dunlin_peer_alive == 0 unless on (instance, remote) dunlin_region_nodes_alive == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not reach {{ $labels.peer }}. If both run, check the firewall for the peer port."

      - alert: DunlinRegionUnreachable
        expr: max by (job, local, remote) (dunlin_region_nodes_alive) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Region {{ $labels.local }} reaches no node of {{ $labels.remote }}. Check the link between them."

      - alert: DunlinRegionLags
        expr: max by (job, local, remote) (dunlin_region_lag_seconds) > 30
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Region {{ $labels.remote }} lags {{ $value | humanizeDuration }} behind {{ $labels.local }}. The link is down, or too slow for the writes."

      - alert: DunlinRegionNeedsFullTransfer
        expr: min by (job, local, remote) (dunlin_region_full_transfer_in_seconds and dunlin_region_lag_seconds > 30) < 3600
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Unless {{ $labels.remote }} catches up with {{ $labels.local }} within {{ $value | humanizeDuration }}, whole partitions will cross the link."

      - alert: DunlinRequestsFail
        expr: |
          sum by (instance) (rate(dunlin_requests_total{code=~"UNAVAILABLE|RESOURCE_EXHAUSTED|DEADLINE_EXCEEDED|INTERNAL|DATA_LOSS"}[5m]))
            > 0.01 * sum by (instance) (rate(dunlin_requests_total[5m]))
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "More than 1 % of the requests at {{ $labels.instance }} fail: too few replicas, overload, or a full disk."

      - alert: DunlinRedisCommandsFail
        expr: |
          sum by (instance) (rate(dunlin_redis_errors_total{code=~"TRYAGAIN|NOREPLICAS|LOADING|OOM|MISCONF|TIMEOUT|PARTIAL"}[5m]))
            > 0.01 * sum by (instance) (rate(dunlin_redis_commands_total[5m]))
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "More than 1 % of the Redis commands at {{ $labels.instance }} fail: too few replicas, overload, a size limit, or a full disk."

      - alert: DunlinRedisCommandsSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(dunlin_redis_command_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The p99 of Redis commands at {{ $labels.instance }} is {{ $value | humanizeDuration }}. SLOWLOG GET names them."

      - alert: DunlinClockOff
        expr: abs(dunlin_clock_skew_seconds) > 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.instance }} is {{ $value }} s off. Check NTP: beyond max_skew_ms the node uses its peers' time, and orders no writes."

      - alert: DunlinPeerBehind
        expr: dunlin_peer_debt_dots{remote=""} > 100000 and dunlin_peer_alive == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.peer }} lags {{ $value }} writes behind {{ $labels.instance }} and does not catch up. Look at its log and disk."

      - alert: DunlinDotLogFills
        expr: dunlin_dot_log_entries / dunlin_max_dot_log_entries > 0.5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A node has been away for long. Bring it back before the log of {{ $labels.instance }} is full, or it will be sent whole partitions."

      - alert: DunlinReplicasUnfit
        expr: dunlin_replicas_unfit > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} replicas of {{ $labels.instance }} are still rebuilding. Look at its log."

      - alert: DunlinReplicasDoNotVote
        expr: dunlin_strict_waiting > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} replicas of {{ $labels.instance }} do not vote about strict keys. They have to catch up with all other replicas: is a node away?"

      - alert: DunlinChangeStandsStill
        expr: dunlin_partitions_moving > 0 and changes(dunlin_cluster_version[30m]) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The membership change has stalled for half an hour. Either large partitions are being copied, or it waits for a node that `kv cluster status` names."

      - alert: DunlinDamage
        expr: increase(dunlin_replicas_discarded_total[1h]) > 0 or increase(dunlin_scrub_different_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has found corrupt data, and repaired it from other replicas. Check its disk."

      - alert: DunlinDiskFull
        expr: dunlin_disk_free_bytes < 1e9
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk space left. Below 64 MiB it rejects new values."

      - alert: DunlinWriteStalls
        expr: rate(dunlin_write_stall_seconds_total[5m]) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "RocksDB on {{ $labels.instance }} delays writes {{ $value | humanizePercentage }} of the time. Write less, or give it a faster disk or more CPU."

      - alert: DunlinCertificateExpires
        expr: dunlin_certificate_expires_seconds < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.instance }}, or its CA, expires in {{ $value | humanizeDuration }}. Replace the files of [tls]."

      - alert: DunlinCannotRejoin
        expr: dunlin_cannot_rejoin == 1
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} would start a new cluster if it lost its disk. Set expect_data, or name the other members in its file."

      - alert: DunlinMergeFunctionBroken
        expr: increase(dunlin_merges_broken_total[1h]) > 0
        labels:
          severity: critical
        annotations:
          summary: "A merge function violates one of its laws. The log of {{ $labels.instance }} has the values."

      # For daily backups, with two hours to spare.
      - alert: DunlinBackupOld
        expr: time() - (max by (job) (dunlin_last_backup_timestamp_seconds) > 0) > 26 * 3600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The last backup is {{ $value | humanizeDuration }} old. Look at the log of the timer or CronJob that runs `kv backup`."

      - alert: DunlinNoBackup
        expr: max by (job) (dunlin_last_backup_timestamp_seconds) == 0
        for: 26h
        labels:
          severity: warning
        annotations:
          summary: "The cluster has never been backed up. Schedule `kv backup`, or silence this alert if the data is a cache."
