# critical: requests fail now or will within hours, so page. warning: handle in working hours.
groups:
  - name: thunderdb
    rules:
      # With service discovery, targets vanish instead of reporting up == 0. The third clause
      # covers one cluster among several, for a day; the last covers having no targets at all.
      - alert: ThunderDBDown
        expr: |
          max by (job) (thunderdb_ready) == 0
            or max by (job) (up{job=~".*thunderdb.*"}) == 0
            or (max by (job) (max_over_time(up{job=~".*thunderdb.*"}[1d])) unless max by (job) (up))
            or (absent(thunderdb_ready) and absent_over_time(up{job=~".*thunderdb.*"}[1d]))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No node of {{ or $labels.job "ThunderDB" }} is ready.
          description: Run `thunderdb status` on any node. If none answers, start them all.

      - alert: ThunderDBKeysNotServed
        expr: max by (job) (thunderdb_unserved_partitions) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} cannot be read or written."
          description: Too many replicas are down, or there is a network partition. `thunderdb status` names the nodes.

      - alert: ThunderDBMemberDown
        expr: max by (job) (thunderdb_members{status="down"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} of its members down."
          description: Start them. `thunderdb status` names them and explains how to replace a lost one.

      # The next two are suppressed while a member is down.
      - alert: ThunderDBCopiesMissing
        expr: |
          max by (job) (thunderdb_under_replicated_partitions) > 0
            unless max by (job) (thunderdb_members{status="down"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} are under-replicated."
          description: Do not stop another node until `thunderdb status --wait` returns. It shows the member and the cause.
      - alert: ThunderDBNotCompared
        expr: |
          time() - thunderdb_last_comparison_timestamp_seconds > 3600
            unless on (job) max by (job) (thunderdb_members{status="down"}) > 0
        for: 1h # the timestamp is 0 after a restart
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not completed anti-entropy repair for over an hour."
          description: Check its log. Until repair succeeds, tombstones accumulate and replicas may differ.

      - alert: ThunderDBStoreFills
        expr: |
          thunderdb_store_free_bytes / thunderdb_store_size_bytes < 0.05
            or thunderdb_store_free_bytes / thunderdb_store_size_bytes < 0.3
              and predict_linear(thunderdb_store_free_bytes[3h], 12 * 3600) < 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its store free and may be full within 12 hours."
          description: Writes will fail with 507. Add disk space, memory or a node with the same kind of --store, or delete unneeded keys.

      - alert: ThunderDBStoreNearlyFull
        expr: thunderdb_store_free_bytes / thunderdb_store_size_bytes < 0.15 >= 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The store of {{ $labels.instance }} has {{ $value | humanizePercentage }} free.
          description: Add disk space, memory or a node with the same kind of --store, or delete unneeded keys.

      - alert: ThunderDBCertificateExpiring
        expr: thunderdb_tls_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The TLS certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          description: Replace the --tls-cert and --tls-key files. No restart is needed.

      - alert: ThunderDBCAExpiring
        expr: thunderdb_tls_ca_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A CA certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          description: Rotate the CA, or remove it from --tls-ca if it is no longer used.

      - alert: ThunderDBStoreHangs
        expr: thunderdb_store_hanging_seconds > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The store of {{ $labels.instance }} does not answer.
          description: Requests bypass this node. Check its disk or storage server.

      - alert: ThunderDBSlowNode
        expr: thunderdb_slow == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The node {{ $labels.instance }} is much slower than its peers.
          description: Other members do its work. Run `thunderdb status` to see whether its CPU, store or network is the cause.

      # The average also catches repeated bursts, but not a single one.
      - alert: ThunderDBOverloaded
        expr: max by (job) (avg_over_time(thunderdb_overloaded[10m])) > 0.25
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} gets more requests than it can serve."
          description: "`thunderdb status` names the nodes, and `thunderdb top` the commands and clients. Reduce the load, or add capacity."

      # Most repairs take seconds, so this fires only for one that is blocked or very large.
      - alert: ThunderDBDamageNotRepaired
        expr: thunderdb_store_damaged_ratio * ignoring (file) group_right () (thunderdb_store_damage_open == 1)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has a damaged file, {{ $labels.file }}, and does not serve {{ $value | humanizePercentage }} of the keys."
          description: "`thunderdb status` says what the repair needs. Do not stop another node or empty any store."

      # `thunderdb status` also warns for 24 hours. The timestamp survives restarts, and unlike an
      # increase of the counter it covers damage that was found before the first scrape.
      - alert: ThunderDBDamageFound
        expr: thunderdb_store_last_damage_ratio and time() - (thunderdb_store_last_damage_timestamp_seconds > 0) < 86400
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} found a damaged file, {{ $labels.file }}, which affected {{ $value | humanizePercentage }} of the keys."
          description: Check its disk. `thunderdb status` says whether the damage is repaired. If it recurs, replace the disk while the state is OK.

      # A scrub reads 8 MiB/s and then rests nine times as long, which takes 10 s per 8 MiB.
      # This allows twice that for the store's largest size in a week, plus the 8 hours between passes and one more.
      - alert: ThunderDBScrubOverdue
        expr: |
          time() - (thunderdb_store_last_scrub_timestamp_seconds > 0
              or process_start_time_seconds and thunderdb_store_last_scrub_timestamp_seconds)
            > 9 * 3600 + 2 * 10 * max_over_time(thunderdb_store_bytes[1w]) / (8 * 2^20)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not completed a scrub of its files for {{ $value | humanizeDuration }}."
          description: Damage may go unnoticed. Look for "cannot verify the files of the store" in its log, and check its disk's latency.

      - alert: ThunderDBClockOff
        expr: abs(thunderdb_clock_offset_seconds) > 0.2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off.
          description: Other nodes reject its writes once it is 0.5 s ahead. Synchronize the clock with NTP.

      - alert: ThunderDBClockSkew
        expr: max by (job) (thunderdb_clock_skew_seconds) > 0.5
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The clocks of {{ $labels.job }} differ by {{ $value | humanizeDuration }}.
          description: Replicas reject writes across this skew. `thunderdb status` names the node. Synchronize its clock with NTP.

      - alert: ThunderDBTwoClusters
        expr: max by (job) (thunderdb_foreign_seeds) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A seed of {{ $labels.job }} belongs to another cluster.
          description: The two clusters have separate keys, and can each grant the same lock. `thunderdb status` names the seed, or the node at which the cluster has split.

      - alert: ThunderDBNetworkFault
        expr: max by (job) (thunderdb_network_faults) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A link between running nodes of {{ $labels.job }} is faulty.
          description: A port is blocked, an address is wrong or large packets are lost. `thunderdb status` names the link and the remedy.

      - alert: ThunderDBBackupFailing
        expr: max by (job) (thunderdb_backup_failing) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Scheduled backups of {{ $labels.job }} are failing or overdue.
          description: "`thunderdb status` shows the node and the cause."

      # Three times --backup-every, or three hours if the nodes do not report it. Looking back a
      # week keeps this working after every node with --backup is gone.
      - alert: ThunderDBBackupOld
        expr: |
          time() - max by (job) (max_over_time(thunderdb_backup_last_timestamp_seconds[1w]))
            > 3 * (max by (job) (last_over_time(thunderdb_backup_interval_seconds[1w]))
              or 3600 * group by (job) (last_over_time(thunderdb_backup_last_timestamp_seconds[1w])))
        for: 5m # the timestamp is 0 until the first backup
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has had no successful backup for {{ $value | humanizeDuration }}."
          description: Run `thunderdb status`, and check that a node with --backup is running.

      - alert: ThunderDBSlow
        expr: |
          histogram_quantile(0.99, sum by (job, method, route, le) (
            rate(thunderdb_http_request_duration_seconds_bucket{route=~"/v1/(kv/.*|txn|command)"}[5m]))) > 0.5
          or histogram_quantile(0.99, sum by (job, command, le) (
            rate(thunderdb_redis_command_duration_seconds_bucket{command=~"get|set|del|incr|exec|eval|evalsha"}[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The p99 latency of {{ or $labels.command (print $labels.method " " $labels.route) }} at {{ $labels.job }} is {{ $value | humanizeDuration }}.
          description: The dashboard shows which node, store or executor is slow, and `thunderdb top` names the likely cause.

      # A busy executor is not enough: under load it commits larger batches, and requests need not wait long.
      # They wait at the executor or at their clients' nodes. Long requests do neither: they run beside the batches.
      - alert: ThunderDBExecutorSaturated
        expr: |
          rate(thunderdb_txn_wait_seconds_total[5m]) / rate(thunderdb_txn_requests_total[5m]) > 0.05
            and rate(thunderdb_txn_busy_seconds_total[5m]) > 0.9
          or rate(thunderdb_txn_busy_seconds_total[5m]) > 0.9
            and on (job) sum by (job) (rate(thunderdb_txn_client_wait_seconds_total[5m]))
              / sum by (job) (rate(thunderdb_txn_requests_total[5m])) > 0.05
          or rate(thunderdb_txn_background_seconds_total[5m]) > 0.6
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A transaction executor on {{ $labels.instance }} is saturated.
          description: "`thunderdb top` names the commands and scripts that keep it busy. Hash tags or separate databases spread independent keys over the nodes."

      # In a rolling restart each node takes over a few times, whatever the size of the cluster.
      - alert: ThunderDBExecutorUnstable
        expr: increase(thunderdb_txn_takeovers_total[15m]) > 6
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has taken over a transaction journal {{ $value | printf "%.0f" }} times in 15 minutes.'
          description: The journal's transactions pause each time. Look for "no longer the transaction executor" in the logs, which give the cause.

      - alert: ThunderDBTombstonesNotPurged
        expr: thunderdb_tombstones > 10000 and rate(thunderdb_purged_tombstones_total[15m]) == 0
        for: 5h # a backup, a rebalance or a member that is down keeps them for up to four hours
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} holds {{ $value | humanize }} tombstones and has purged none for five hours."
          description: They take space and slow down listings. Run `thunderdb status`, and check the node's log.

      # The rate is the average number of waiting requests.
      - alert: ThunderDBMemoryWaits
        expr: rate(thunderdb_work_memory_wait_seconds_total[5m]) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Requests at {{ $labels.instance }} keep waiting for memory.
          description: "`thunderdb top` shows the slow commands and the largest keys. Read less at once, or add memory."

      # The next three ignore a single burst.
      - alert: ThunderDBMemoryRefusals
        expr: rate(thunderdb_work_memory_refusals_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps refusing requests for lack of memory."
          description: Scripts, transactions or replies need more than is free. Split them, or add memory.
      - alert: ThunderDBSizeRefusals
        expr: rate(thunderdb_size_refusals_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps refusing requests as too large."
          description: Its log names the limit. If that is the value limit, store smaller values, or raise --max-value.
      - alert: ThunderDBConnectionLimit
        expr: rate(thunderdb_redis_dropped_connections_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} keeps closing Redis connections at its connection limit."
          description: Look for a connection leak with CLIENT LIST, or reduce the clients' pool sizes.

      # 4xx responses are client errors, except 429, which means overload.
      - alert: ThunderDBErrors
        expr: |
          sum by (job) (rate(thunderdb_http_requests_total{code=~"429|500|503|504|507", route!~"/(live|ready|startup)z"}[5m]))
            / sum by (job) (rate(thunderdb_http_requests_total{route!~"/(live|ready|startup)z|/metrics"}[5m])) > 0.01
          or sum by (job) (rate(thunderdb_redis_errors_total{error=~"CLUSTERDOWN|LOADING|NOREPLICAS|OOM|TRYAGAIN|UNAVAILABLE|UNCERTAIN"}[5m]))
            / sum by (job) (rate(thunderdb_redis_command_duration_seconds_count[5m])) > 0.01
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.job }} fail."
          description: The dashboard shows the codes. `thunderdb status` says what is wrong with the cluster.
