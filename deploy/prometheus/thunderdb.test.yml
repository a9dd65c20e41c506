# promtool test rules thunderdb.test.yml: each job has one fault, and gets the alert for it alone.
rule_files: [thunderdb.rules.yml]
evaluation_interval: 1m

tests:
  - interval: 1m
    input_series:
      # Nothing is wrong: one node was restarted an hour ago, and another is away for a minute.
      - {series: 'up{job="thunderdb", instance="a"}', values: 1x240}
      - {series: 'thunderdb_ready{job="thunderdb", instance="a"}', values: 1x240}
      - {series: 'thunderdb_ready{job="thunderdb", instance="b"}', values: 0x240}
      - {series: 'thunderdb_members{job="thunderdb", instance="a", status="alive"}', values: 3x240}
      - {series: 'thunderdb_members{job="thunderdb", instance="a", status="down"}', values: 0x237 1x2}
      - {series: 'thunderdb_unserved_partitions{job="thunderdb", instance="a"}', values: 0x240}
      - {series: 'thunderdb_under_replicated_partitions{job="thunderdb", instance="a"}', values: 0x237 1365x2}
      - {series: 'thunderdb_last_comparison_timestamp_seconds{job="thunderdb", instance="a"}', values: 0+60x180 0 0+0x10 11460+60x48}
      - {series: 'thunderdb_clock_offset_seconds{job="thunderdb", instance="a"}', values: -0.01x240}
      - {series: 'thunderdb_clock_skew_seconds{job="thunderdb", instance="a"}', values: 0.02x240}
      - {series: 'thunderdb_foreign_seeds{job="thunderdb", instance="a"}', values: 0x240}
      - {series: 'thunderdb_network_faults{job="thunderdb", instance="a"}', values: 0x237 1x2}
      - {series: 'thunderdb_overloaded{job="thunderdb", instance="a"}', values: 0x234 1 0x4}
      - {series: 'thunderdb_slow{job="thunderdb", instance="a"}', values: 0x240}
      - {series: 'thunderdb_store_hanging_seconds{job="thunderdb", instance="a"}', values: 0x240}
      - {series: 'thunderdb_store_free_bytes{job="thunderdb", instance="a"}', values: 25e9-1e6x240}
      - {series: 'thunderdb_store_size_bytes{job="thunderdb", instance="a"}', values: 100e9x240}
      - {series: 'thunderdb_backup_last_timestamp_seconds{job="thunderdb", instance="a"}', values: 0+60x240}
      - {series: 'thunderdb_backup_last_timestamp_seconds{job="thunderdb", instance="b"}', values: 0x240}
      - {series: 'thunderdb_http_requests_total{job="thunderdb", route="/v1/kv/{key}", code="404"}', values: 0+6000x240}
      - {series: 'thunderdb_http_requests_total{job="thunderdb", route="/v1/kv/{key}", code="503"}', values: 0+10x240}
      - {series: 'thunderdb_http_requests_total{job="thunderdb", route="/readyz", code="503"}', values: 0+600x240}

      - {series: 'up{job="old-thunderdb", instance="a"}', values: 0x240}
      - {series: 'thunderdb_ready{job="unready", instance="a"}', values: 0x240}
      - {series: 'thunderdb_unserved_partitions{job="unserved", instance="a"}', values: 12x240}

      # One member is down: its consequences raise no further alerts.
      - {series: 'thunderdb_members{job="down", instance="a", status="down"}', values: 1x240}
      - {series: 'thunderdb_under_replicated_partitions{job="down", instance="a"}', values: 4096x240}
      - {series: 'thunderdb_last_comparison_timestamp_seconds{job="down", instance="a"}', values: 0x240}

      - {series: 'thunderdb_under_replicated_partitions{job="copies", instance="a"}', values: 12x240}
      - {series: 'thunderdb_last_comparison_timestamp_seconds{job="compared", instance="a"}', values: 60x240}
      - {series: 'thunderdb_overloaded{job="overload", instance="a"}', values: 1x240}
      - {series: 'thunderdb_slow{job="slow-node", instance="a"}', values: 1x240}
      - {series: 'thunderdb_store_hanging_seconds{job="hangs", instance="a"}', values: 0+60x240}
      - {series: 'thunderdb_backup_last_timestamp_seconds{job="backup", instance="a"}', values: 60x240}
      - {series: 'thunderdb_clock_offset_seconds{job="clock", instance="a"}', values: -0.3x240}
      - {series: 'thunderdb_clock_skew_seconds{job="skew", instance="a"}', values: 3600x240}
      - {series: 'thunderdb_foreign_seeds{job="split", instance="a"}', values: 1x240}
      - {series: 'thunderdb_network_faults{job="link", instance="a"}', values: 2x240}

      - {series: 'thunderdb_store_free_bytes{job="full", instance="a"}', values: 4e9x240}
      - {series: 'thunderdb_store_size_bytes{job="full", instance="a"}', values: 100e9x240}
      - {series: 'thunderdb_store_free_bytes{job="fills", instance="a"}', values: 40e9-60e6x240}
      - {series: 'thunderdb_store_size_bytes{job="fills", instance="a"}', values: 100e9x240}

      - {series: 'thunderdb_http_request_duration_seconds_bucket{job="slow", route="/v1/kv/{key}", method="PUT", le="0.3"}', values: 0+90x240}
      - {series: 'thunderdb_http_request_duration_seconds_bucket{job="slow", route="/v1/kv/{key}", method="PUT", le="1"}', values: 0+100x240}
      - {series: 'thunderdb_http_request_duration_seconds_bucket{job="slow", route="/v1/kv/{key}", method="PUT", le="+Inf"}', values: 0+100x240}
      - {series: 'thunderdb_http_request_duration_seconds_bucket{job="slow-txn", route="/v1/txn", method="POST", le="0.3"}', values: 0+90x240}
      - {series: 'thunderdb_http_request_duration_seconds_bucket{job="slow-txn", route="/v1/txn", method="POST", le="1"}', values: 0+100x240}
      - {series: 'thunderdb_http_request_duration_seconds_bucket{job="slow-txn", route="/v1/txn", method="POST", le="+Inf"}', values: 0+100x240}
      - {series: 'thunderdb_redis_command_duration_seconds_bucket{job="slow-redis", command="get", le="0.3"}', values: 0+90x240}
      - {series: 'thunderdb_redis_command_duration_seconds_bucket{job="slow-redis", command="get", le="1"}', values: 0+100x240}
      - {series: 'thunderdb_redis_command_duration_seconds_bucket{job="slow-redis", command="get", le="+Inf"}', values: 0+100x240}

      - {series: 'thunderdb_http_requests_total{job="errors", route="/v1/kv/{key}", code="200"}', values: 0+90x240}
      - {series: 'thunderdb_http_requests_total{job="errors", route="/v1/kv/{key}", code="503"}', values: 0+10x240}
      - {series: 'thunderdb_redis_command_duration_seconds_count{job="errors-redis", command="set"}', values: 0+100x240}
      - {series: 'thunderdb_redis_errors_total{job="errors-redis", command="set", error="OOM"}', values: 0+10x240}

      - {series: 'up{job="gone-thunderdb", instance="a"}', values: 1x60 stale}
      - {series: 'thunderdb_tls_certificate_expiry_timestamp_seconds{job="certificate", instance="a"}', values: 2e6x240}
      - {series: 'thunderdb_tls_ca_certificate_expiry_timestamp_seconds{job="certificate", instance="a"}', values: 3e6x240}
      - {series: 'thunderdb_tls_ca_certificate_expiry_timestamp_seconds{job="ca", instance="a"}', values: 2e6x240}
      - {series: 'thunderdb_tls_certificate_expiry_timestamp_seconds{job="ca", instance="a"}', values: 3e6x240}
      - {series: 'thunderdb_store_free_bytes{job="nearly-full", instance="a"}', values: 10e9x240}
      - {series: 'thunderdb_store_size_bytes{job="nearly-full", instance="a"}', values: 100e9x240}
      - {series: 'thunderdb_backup_failing{job="backup-fails", instance="a"}', values: 1x240}
      - {series: 'thunderdb_backup_last_timestamp_seconds{job="backup-gone", instance="a"}', values: 0+60x180 stale}
      - {series: 'thunderdb_backup_interval_seconds{job="backup-gone", instance="a"}', values: 600x180 stale}
      # A daily backup is not old after four hours.
      - {series: 'thunderdb_backup_last_timestamp_seconds{job="daily", instance="a"}', values: 60x240}
      - {series: 'thunderdb_backup_interval_seconds{job="daily", instance="a"}', values: 86400x240}
    promql_expr_test:
      - expr: count by (job, alertname) (ALERTS{alertstate="firing"})
        eval_time: 4h
        exp_samples:
          - {labels: '{job="old-thunderdb", alertname="ThunderDBDown"}', value: 1}
          - {labels: '{job="unready", alertname="ThunderDBDown"}', value: 1}
          - {labels: '{job="unserved", alertname="ThunderDBKeysNotServed"}', value: 1}
          - {labels: '{job="down", alertname="ThunderDBMemberDown"}', value: 1}
          - {labels: '{job="copies", alertname="ThunderDBCopiesMissing"}', value: 1}
          - {labels: '{job="compared", alertname="ThunderDBNotCompared"}', value: 1}
          - {labels: '{job="overload", alertname="ThunderDBOverloaded"}', value: 1}
          - {labels: '{job="slow-node", alertname="ThunderDBSlowNode"}', value: 1}
          - {labels: '{job="hangs", alertname="ThunderDBStoreHangs"}', value: 1}
          - {labels: '{job="backup", alertname="ThunderDBBackupOld"}', value: 1}
          - {labels: '{job="clock", alertname="ThunderDBClockOff"}', value: 1}
          - {labels: '{job="skew", alertname="ThunderDBClockSkew"}', value: 1}
          - {labels: '{job="split", alertname="ThunderDBTwoClusters"}', value: 1}
          - {labels: '{job="link", alertname="ThunderDBNetworkFault"}', value: 1}
          - {labels: '{job="full", alertname="ThunderDBStoreFills"}', value: 1}
          - {labels: '{job="fills", alertname="ThunderDBStoreFills"}', value: 1}
          - {labels: '{job="slow", alertname="ThunderDBSlow"}', value: 1}
          - {labels: '{job="slow-txn", alertname="ThunderDBSlow"}', value: 1}
          - {labels: '{job="slow-redis", alertname="ThunderDBSlow"}', value: 1}
          - {labels: '{job="errors", alertname="ThunderDBErrors"}', value: 1}
          - {labels: '{job="errors-redis", alertname="ThunderDBErrors"}', value: 1}
          - {labels: '{job="gone-thunderdb", alertname="ThunderDBDown"}', value: 1}
          - {labels: '{job="certificate", alertname="ThunderDBCertificateExpiring"}', value: 1}
          - {labels: '{job="ca", alertname="ThunderDBCAExpiring"}', value: 1}
          - {labels: '{job="nearly-full", alertname="ThunderDBStoreNearlyFull"}', value: 1}
          - {labels: '{job="backup-fails", alertname="ThunderDBBackupFailing"}', value: 1}
          - {labels: '{job="backup-gone", alertname="ThunderDBBackupOld"}', value: 1}

  # Transactions, tombstones, memory and refusals.
  - interval: 1m
    input_series:
      - {series: 'up{job="thunderdb", instance="a"}', values: 1x360}

      # Nothing is wrong: the executor is busy but quick, a restart moved it, and requests were refused once.
      - {series: 'thunderdb_txn_busy_seconds_total{job="thunderdb", instance="a"}', values: 0+59x360}
      - {series: 'thunderdb_txn_requests_total{job="thunderdb", instance="a"}', values: 0+60000x360}
      - {series: 'thunderdb_txn_wait_seconds_total{job="thunderdb", instance="a"}', values: 0+600x360}
      - {series: 'thunderdb_txn_client_wait_seconds_total{job="thunderdb", instance="a"}', values: 0+1200x360}
      - {series: 'thunderdb_txn_takeovers_total{job="thunderdb", instance="a"}', values: 1x348 1+1x3 4x8}
      - {series: 'thunderdb_tombstones{job="thunderdb", instance="a"}', values: 1e6x360}
      - {series: 'thunderdb_purged_tombstones_total{job="thunderdb", instance="a"}', values: 0+1000x360}
      - {series: 'thunderdb_work_memory_wait_seconds_total{job="thunderdb", instance="a"}', values: 0+6x360}
      - {series: 'thunderdb_work_memory_refusals_total{job="thunderdb", instance="a"}', values: 0x357 90x2}
      - {series: 'thunderdb_size_refusals_total{job="thunderdb", instance="a"}', values: 0x357 90x2}
      - {series: 'thunderdb_redis_dropped_connections_total{job="thunderdb", instance="a"}', values: 0x357 90x2}
      # Executors that are each half busy, and that a rolling restart has moved.
      - {series: 'thunderdb_txn_busy_seconds_total{job="spread", instance="a"}', values: 0+30x360}
      - {series: 'thunderdb_txn_requests_total{job="spread", instance="a"}', values: 0+600x360}
      - {series: 'thunderdb_txn_wait_seconds_total{job="spread", instance="a"}', values: 0+120x360}
      - {series: 'thunderdb_txn_takeovers_total{job="spread", instance="a"}', values: 1x348 1+1x4 5x7}
      - {series: 'thunderdb_txn_busy_seconds_total{job="spread", instance="b"}', values: 0+30x360}
      - {series: 'thunderdb_txn_requests_total{job="spread", instance="b"}', values: 0+600x360}
      - {series: 'thunderdb_txn_wait_seconds_total{job="spread", instance="b"}', values: 0+120x360}
      - {series: 'thunderdb_txn_takeovers_total{job="spread", instance="b"}', values: 1x348 1+1x4 5x7}
      - {series: 'thunderdb_txn_busy_seconds_total{job="spread", instance="c"}', values: 0+30x360}
      - {series: 'thunderdb_txn_requests_total{job="spread", instance="c"}', values: 0+600x360}
      - {series: 'thunderdb_txn_wait_seconds_total{job="spread", instance="c"}', values: 0+120x360}
      - {series: 'thunderdb_txn_takeovers_total{job="spread", instance="c"}', values: 1x348 1+1x4 5x7}
      # A few requests wait long at an executor that is mostly idle.
      - {series: 'thunderdb_txn_busy_seconds_total{job="idle", instance="a"}', values: 0+6x360}
      - {series: 'thunderdb_txn_requests_total{job="idle", instance="a"}', values: 0+10x360}
      - {series: 'thunderdb_txn_wait_seconds_total{job="idle", instance="a"}', values: 0+2x360}
      # A backup has kept tombstones for four hours; another node has too few to matter.
      - {series: 'thunderdb_tombstones{job="held", instance="a"}', values: 0x120 1e6x239}
      - {series: 'thunderdb_purged_tombstones_total{job="held", instance="a"}', values: 0x360}
      - {series: 'thunderdb_tombstones{job="held", instance="b"}', values: 500x360}
      - {series: 'thunderdb_purged_tombstones_total{job="held", instance="b"}', values: 0x360}

      - {series: 'thunderdb_txn_busy_seconds_total{job="saturated", instance="a"}', values: 0+59x360}
      - {series: 'thunderdb_txn_requests_total{job="saturated", instance="a"}', values: 0+600x360}
      - {series: 'thunderdb_txn_wait_seconds_total{job="saturated", instance="a"}', values: 0+120x360}
      # Its quick neighbor must not hide it.
      - {series: 'thunderdb_txn_busy_seconds_total{job="saturated", instance="b"}', values: 0+20x360}
      - {series: 'thunderdb_txn_requests_total{job="saturated", instance="b"}', values: 0+60000x360}
      - {series: 'thunderdb_txn_wait_seconds_total{job="saturated", instance="b"}', values: 0+60x360}
      - {series: 'thunderdb_txn_busy_seconds_total{job="queued", instance="a"}', values: 0+59x360}
      - {series: 'thunderdb_txn_requests_total{job="queued", instance="a"}', values: 0+600x360}
      - {series: 'thunderdb_txn_client_wait_seconds_total{job="queued", instance="b"}', values: 0+120x360}
      - {series: 'thunderdb_txn_background_seconds_total{job="scripts", instance="a"}', values: 0+55x360}
      - {series: 'thunderdb_txn_background_seconds_total{job="scripts", instance="b"}', values: 0+10x360}
      - {series: 'thunderdb_txn_takeovers_total{job="unstable", instance="a"}', values: 0+0.5x360}
      - {series: 'thunderdb_txn_takeovers_total{job="unstable", instance="b"}', values: 0+0.5x360}
      - {series: 'thunderdb_tombstones{job="tombstones", instance="a"}', values: 20000+100x360}
      - {series: 'thunderdb_purged_tombstones_total{job="tombstones", instance="a"}', values: 7x360}
      - {series: 'thunderdb_work_memory_wait_seconds_total{job="waits", instance="a"}', values: 0+45x360}
      - {series: 'thunderdb_work_memory_refusals_total{job="memory", instance="a"}', values: 0+1x360}
      - {series: 'thunderdb_size_refusals_total{job="size", instance="a"}', values: 0+1x360}
      - {series: 'thunderdb_redis_dropped_connections_total{job="connections", instance="a"}', values: 0+1x360}
    promql_expr_test:
      - expr: count by (job, alertname) (ALERTS{alertstate="firing"})
        eval_time: 6h
        exp_samples:
          - {labels: '{job="saturated", alertname="ThunderDBExecutorSaturated"}', value: 1}
          - {labels: '{job="queued", alertname="ThunderDBExecutorSaturated"}', value: 1}
          - {labels: '{job="scripts", alertname="ThunderDBExecutorSaturated"}', value: 1}
          - {labels: '{job="unstable", alertname="ThunderDBExecutorUnstable"}', value: 2}
          - {labels: '{job="tombstones", alertname="ThunderDBTombstonesNotPurged"}', value: 1}
          - {labels: '{job="waits", alertname="ThunderDBMemoryWaits"}', value: 1}
          - {labels: '{job="memory", alertname="ThunderDBMemoryRefusals"}', value: 1}
          - {labels: '{job="size", alertname="ThunderDBSizeRefusals"}', value: 1}
          - {labels: '{job="connections", alertname="ThunderDBConnectionLimit"}', value: 1}

  # Damaged files.
  - interval: 5m
    input_series:
      # This store was never damaged.
      - {series: 'thunderdb_store_damage_open{job="intact", instance="a"}', values: 0x300}
      - {series: 'thunderdb_store_damaged_ratio{job="intact", instance="a"}', values: 0x300}
      - {series: 'thunderdb_store_last_damage_timestamp_seconds{job="intact", instance="a"}', values: 0x300}
      - {series: 'thunderdb_store_last_damage_ratio{job="intact", instance="a"}', values: 0x300}
      # This one was repaired before its first scrape.
      - {series: 'thunderdb_store_last_damage_timestamp_seconds{job="repaired", instance="a", file="d/4.sst"}', values: _ 290x299}
      - {series: 'thunderdb_store_last_damage_ratio{job="repaired", instance="a", file="d/4.sst"}', values: _ 0.02x299}
      # One repair has only just begun, and another is blocked.
      - {series: 'thunderdb_store_damage_open{job="open", instance="a", file="d/5.sst"}', values: _x11 1 stale}
      - {series: 'thunderdb_store_damaged_ratio{job="open", instance="a"}', values: 0x10 0.5 0.5 0x287}
      - {series: 'thunderdb_store_damage_open{job="open", instance="b", file="d/6.sst"}', values: 1x300}
      - {series: 'thunderdb_store_damaged_ratio{job="open", instance="b"}', values: 0.125x300}
    alert_rule_test:
      - alertname: ThunderDBDamageNotRepaired
        eval_time: 58m
        exp_alerts:
          - exp_labels: {severity: warning, job: open, instance: b, file: d/6.sst}
            exp_annotations:
              summary: b has a damaged file, d/6.sst, and does not serve 12.5% of the keys.
              description: "`thunderdb status` says what the repair needs. Do not stop another node or empty any store."
      - alertname: ThunderDBDamageFound
        eval_time: 23h
        exp_alerts:
          - exp_labels: {severity: warning, job: repaired, instance: a, file: d/4.sst}
            exp_annotations:
              summary: a found a damaged file, d/4.sst, which affected 2% of the keys.
              description: Check its disk. `thunderdb status` says whether the damage is repaired. If it recurs, replace the disk while the state is OK.
      - {alertname: ThunderDBDamageFound, eval_time: 24h10m, exp_alerts: []}

  # Scrubs. A store of 8 GiB completes one every 8 hours, and is overdue after 14.7.
  - interval: 5m
    input_series:
      - {series: 'thunderdb_store_last_scrub_timestamp_seconds{job="small", instance="a"}', values: 5x96 28805x95}
      - {series: 'thunderdb_store_bytes{job="small", instance="a"}', values: 1e6x192}
      - {series: 'thunderdb_store_last_scrub_timestamp_seconds{job="large", instance="a"}', values: 7200x192}
      - {series: 'thunderdb_store_bytes{job="large", instance="a"}', values: 8589934592x192}
      - {series: 'thunderdb_store_last_scrub_timestamp_seconds{job="shrunk", instance="a"}', values: 7200x192}
      - {series: 'thunderdb_store_bytes{job="shrunk", instance="a"}', values: 8589934592x24 1e6x167}
      - {series: 'thunderdb_store_last_scrub_timestamp_seconds{job="restarted", instance="a"}', values: 0x192}
      - {series: 'process_start_time_seconds{job="restarted", instance="a"}', values: 0x11 3600x11 7200x11 10800x11 14400x11 18000x11 21600x11 25200x11 28800x96}
      - {series: 'thunderdb_store_bytes{job="restarted", instance="a"}', values: 1073741824x192}
      - {series: 'process_start_time_seconds{job="memory", instance="a"}', values: 0x192}
      - {series: 'thunderdb_store_bytes{job="memory", instance="a"}', values: 1e6x192}

      - {series: 'thunderdb_store_last_scrub_timestamp_seconds{job="stopped", instance="a"}', values: 60x192}
      - {series: 'thunderdb_store_bytes{job="stopped", instance="a"}', values: 8589934592x192}
      - {series: 'thunderdb_store_last_scrub_timestamp_seconds{job="never", instance="a"}', values: 0x192}
      - {series: 'process_start_time_seconds{job="never", instance="a"}', values: 0x192}
      - {series: 'thunderdb_store_bytes{job="never", instance="a"}', values: 1e6x192}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ThunderDBScrubOverdue", alertstate="firing"})
        eval_time: 16h
        exp_samples:
          - {labels: '{job="stopped"}', value: 1}
          - {labels: '{job="never"}', value: 1}

  # Prometheus has no ThunderDB targets at all.
  - interval: 1m
    input_series:
      - {series: 'up{job="other"}', values: 1x10}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="ThunderDBDown"}', value: 1}
