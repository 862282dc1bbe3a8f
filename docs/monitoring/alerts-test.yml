# Unit tests of alerts.yml: promtool test rules alerts-test.yml
#
# Each test has two clusters. The alert must fire for "sluice-bad", and not for "sluice-good".
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: SluiceUnitsNotConserved
    interval: 1m
    input_series:
      - series: 'sluice_ledger_conservation_error_units{job="sluice-bad",instance="a"}'
        values: '-1+0x40'
      - series: 'sluice_ledger_conservation_error_units{job="sluice-good",instance="a"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceUnitsNotConserved",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceProductsUnbalanced
    interval: 1m
    input_series:
      - series: 'sluice_ledger_unbalanced_products{job="sluice-bad",instance="a"}'
        values: '1x40'
      - series: 'sluice_ledger_unbalanced_products{job="sluice-good",instance="a"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceProductsUnbalanced",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceReplicasDiffer
    interval: 1m
    input_series:
      - series: 'sluice_digest_mismatches_total{job="sluice-bad",instance="a"}'
        values: '1x40'
      - series: 'sluice_digest_mismatches_total{job="sluice-good",instance="a"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceReplicasDiffer",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceRivalCluster
    interval: 1m
    input_series:
      - series: 'sluice_rival_cluster{job="sluice-bad",instance="a"}'
        values: '1x40'
      - series: 'sluice_rival_cluster{job="sluice-good",instance="a"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceRivalCluster",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceNodeDown
    interval: 1m
    input_series:
      - series: 'up{job="sluice-bad",instance="a"}'
        values: '0x40'
      - series: 'up{job="sluice-good",instance="a"}'
        values: '1x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceNodeDown",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceNoLeader
    interval: 1m
    input_series:
      - series: 'sluice_raft_leader{job="sluice-bad",instance="a"}'
        values: '0x40'
      - series: 'sluice_raft_leader{job="sluice-good",instance="a"}'
        values: '2x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceNoLeader",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceTooFewVoters
    interval: 1m
    input_series:
      - series: 'sluice_raft_voters{job="sluice-bad",instance="a"}'
        values: '1x40'
      - series: 'sluice_raft_voters{job="sluice-good",instance="a"}'
        values: '3x40'
      - series: 'sluice_raft_voters{job="sluice-good",instance="b"}'
        values: '1x40'
      - series: 'sluice_raft_learners{job="sluice-bad",instance="a"}'
        values: '2x40'
      - series: 'sluice_raft_learners{job="sluice-good",instance="a"}'
        values: '1x40'
      - series: 'sluice_raft_learners{job="sluice-good",instance="b"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceTooFewVoters",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceLeadersAreLost
    interval: 1m
    input_series:
      - series: 'sluice_raft_term{job="sluice-bad",instance="a"}'
        values: '1+1x40'
      - series: 'sluice_start_time_seconds{job="sluice-bad",instance="a"}'
        values: '5x40'
      - series: 'sluice_raft_term{job="sluice-good",instance="a"}'
        values: '1+1x40'
      - series: 'sluice_start_time_seconds{job="sluice-good",instance="a"}'
        values: '5x4 300x35'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceLeadersAreLost",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluicePeerDisconnected
    interval: 1m
    input_series:
      - series: 'sluice_peer_connected{job="sluice-bad",instance="a",peer="2"}'
        values: '0x40'
      - series: 'sluice_peer_connected{job="sluice-good",instance="a",peer="2"}'
        values: '1x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluicePeerDisconnected",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluicePeerLags
    interval: 1m
    input_series:
      - series: 'sluice_peer_lag_entries{job="sluice-bad",instance="a",peer="2"}'
        values: '0+500x40'
      - series: 'sluice_peer_lag_entries{job="sluice-good",instance="a",peer="2"}'
        values: '50000-500x40'
      - series: 'sluice_peer_lag_entries{job="sluice-good",instance="a",peer="3"}'
        values: '0+1x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluicePeerLags",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceLedgerTimeLags
    interval: 1m
    input_series:
      - series: 'sluice_ledger_lag_seconds{job="sluice-bad",instance="a"}'
        values: '-3+0x40'
      - series: 'sluice_ledger_lag_seconds{job="sluice-good",instance="a"}'
        values: '1x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceLedgerTimeLags",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceClockIsWrong
    interval: 1m
    input_series:
      - series: 'sluice_clock_offset_seconds{job="sluice-bad",instance="a"}'
        values: '-3+0x40'
      - series: 'sluice_clock_offset_seconds{job="sluice-good",instance="a"}'
        values: '1x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceClockIsWrong",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceIdsAreTooOld
    interval: 1m
    input_series:
      - series: 'sluice_answers_total{job="sluice-bad",instance="a",kind="restock",status="too_old"}'
        values: '0x8 60x30'
      - series: 'sluice_answers_total{job="sluice-good",instance="a",kind="restock",status="too_old"}'
        values: '7x40'
      - series: 'sluice_answers_total{job="sluice-good",instance="a",kind="query_reservation",status="too_old"}'
        values: '0+5x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceIdsAreTooOld",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceNetworkIsSlow
    interval: 1m
    input_series:
      - series: 'sluice_read_index_duration_seconds_bucket{job="sluice-bad",instance="a",le="0.032768"}'
        values: '0+90x40'
      - series: 'sluice_read_index_duration_seconds_bucket{job="sluice-bad",instance="a",le="0.131072"}'
        values: '0+100x40'
      - series: 'sluice_read_index_duration_seconds_bucket{job="sluice-bad",instance="a",le="+Inf"}'
        values: '0+100x40'
      - series: 'sluice_read_index_duration_seconds_bucket{job="sluice-good",instance="a",le="0.032768"}'
        values: '0+100x40'
      - series: 'sluice_read_index_duration_seconds_bucket{job="sluice-good",instance="a",le="0.131072"}'
        values: '0+100x40'
      - series: 'sluice_read_index_duration_seconds_bucket{job="sluice-good",instance="a",le="+Inf"}'
        values: '0+100x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceNetworkIsSlow",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceDiskIsSlow
    interval: 1m
    input_series:
      - series: 'sluice_log_fsync_duration_seconds_bucket{job="sluice-bad",instance="a",le="0.032768"}'
        values: '0+90x40'
      - series: 'sluice_log_fsync_duration_seconds_bucket{job="sluice-bad",instance="a",le="0.131072"}'
        values: '0+100x40'
      - series: 'sluice_log_fsync_duration_seconds_bucket{job="sluice-bad",instance="a",le="+Inf"}'
        values: '0+100x40'
      - series: 'sluice_log_fsync_duration_seconds_bucket{job="sluice-good",instance="a",le="0.032768"}'
        values: '0+100x40'
      - series: 'sluice_log_fsync_duration_seconds_bucket{job="sluice-good",instance="a",le="0.131072"}'
        values: '0+100x40'
      - series: 'sluice_log_fsync_duration_seconds_bucket{job="sluice-good",instance="a",le="+Inf"}'
        values: '0+100x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceDiskIsSlow",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceDiskIsNearlyFull
    interval: 1m
    input_series:
      - series: 'sluice_disk_free_bytes{job="sluice-bad",instance="a"}'
        values: '1000000000x40'
      - series: 'sluice_disk_free_bytes{job="sluice-good",instance="a"}'
        values: '1100000000x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceDiskIsNearlyFull",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceDisksStopReservations
    interval: 1m
    input_series:
      - series: 'sluice_stopped_by_disks{job="sluice-bad",instance="a"}'
        values: '1x40'
      - series: 'sluice_stopped_by_disks{job="sluice-good",instance="a"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceDisksStopReservations",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceMemoryIsNearlyFull
    interval: 1m
    input_series:
      - series: 'sluice_memory_fill_ratio{job="sluice-bad",instance="a"}'
        values: '0.8x40'
      - series: 'sluice_memory_fill_ratio{job="sluice-good",instance="a"}'
        values: '0.79x40'
      - series: 'sluice_memory_fill_ratio{job="sluice-good",instance="b"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceMemoryIsNearlyFull",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceMemoryStopsReservations
    interval: 1m
    input_series:
      - series: 'sluice_stopped_by_memory{job="sluice-bad",instance="a"}'
        values: '1x40'
      - series: 'sluice_stopped_by_memory{job="sluice-good",instance="a"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceMemoryStopsReservations",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceLedgerIsNearlyFull
    interval: 1m
    input_series:
      - series: 'sluice_ledger_fill_ratio{job="sluice-bad",instance="a"}'
        values: '0.8x40'
      - series: 'sluice_ledger_fill_ratio{job="sluice-good",instance="a"}'
        values: '0.79x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceLedgerIsNearlyFull",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceEventsAreMissing
    interval: 1m
    input_series:
      - series: 'sluice_events_missing{job="sluice-bad",instance="a"}'
        values: '0x5 90x35'
      - series: 'sluice_events_missing{job="sluice-good",instance="a"}'
        values: '90x5 0x35'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceEventsAreMissing",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceEventsAreLost
    interval: 1m
    input_series:
      - series: 'sluice_events_lost{job="sluice-bad",instance="a"}'
        values: '1x40'
      - series: 'sluice_events_lost{job="sluice-good",instance="a"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceEventsAreLost",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceEventReadsFail
    interval: 1m
    input_series:
      - series: 'sluice_events_reads_failed_total{job="sluice-bad",instance="a"}'
        values: '1x40'
      - series: 'sluice_events_reads_failed_total{job="sluice-good",instance="a"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceEventReadsFail",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceUnreadEventsFillTheDisk
    interval: 1m
    input_series:
      - series: 'sluice_events_disk_bytes{job="sluice-bad",instance="a"}'
        values: '5000000000x40'
      - series: 'sluice_disk_free_bytes{job="sluice-bad",instance="a"}'
        values: '4000000000x40'
      - series: 'sluice_group_late{job="sluice-bad",instance="b",group="orders"}'
        values: '1x40'
      - series: 'sluice_events_disk_bytes{job="sluice-good",instance="a"}'
        values: '5000000000x40'
      - series: 'sluice_disk_free_bytes{job="sluice-good",instance="a"}'
        values: '4000000000x40'
      - series: 'sluice_group_late{job="sluice-good",instance="b",group="orders"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceUnreadEventsFillTheDisk",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceEventsUseTooMuchDisk
    interval: 1m
    input_series:
      - series: 'sluice_events_disk_bytes{job="sluice-bad",instance="a"}'
        values: '35000000000x40'
      - series: 'sluice_events_disk_bytes{job="sluice-good",instance="a"}'
        values: '34000000000x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceEventsUseTooMuchDisk",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceRequestQueueIsNearlyFull
    interval: 1m
    input_series:
      - series: 'sluice_queue_depth{job="sluice-bad",instance="a",queue="requests"}'
        values: '4000x40'
      - series: 'sluice_queue_depth{job="sluice-good",instance="a",queue="requests"}'
        values: '3000x40'
      - series: 'sluice_queue_depth{job="sluice-good",instance="a",queue="replies"}'
        values: '4000x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceRequestQueueIsNearlyFull",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceNodeIsOverloaded
    interval: 1m
    input_series:
      - series: 'sluice_connections_waiting{job="sluice-bad",instance="a"}'
        values: '3x40'
      - series: 'sluice_connections_waiting{job="sluice-good",instance="a"}'
        values: '0x9 3 0x30'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceNodeIsOverloaded",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceSlowClientsAreClosed
    interval: 1m
    input_series:
      - series: 'sluice_faults_total{job="sluice-bad",instance="a",code="slow_client"}'
        values: '0+5x40'
      - series: 'sluice_faults_total{job="sluice-good",instance="a",code="slow_client"}'
        values: '7x40'
      - series: 'sluice_faults_total{job="sluice-good",instance="a",code="idle_timeout"}'
        values: '0+5x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceSlowClientsAreClosed",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceConnectionsAreNearlyUsedUp
    interval: 1m
    input_series:
      - series: 'sluice_connections_open{job="sluice-bad",instance="a"}'
        values: '90x40'
      - series: 'sluice_connections_open{job="sluice-good",instance="a"}'
        values: '89x40'
      - series: 'sluice_connections_open{job="sluice-good",instance="b"}'
        values: '0x40'
      - series: 'sluice_connections_max{job="sluice-bad",instance="a"}'
        values: '100x40'
      - series: 'sluice_connections_max{job="sluice-good",instance="a"}'
        values: '100x40'
      - series: 'sluice_connections_max{job="sluice-good",instance="b"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceConnectionsAreNearlyUsedUp",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceConnectionsAreRefused
    interval: 1m
    input_series:
      - series: 'sluice_connections_refused_total{job="sluice-bad",instance="a"}'
        values: '0+5x40'
      - series: 'sluice_connections_refused_total{job="sluice-good",instance="a"}'
        values: '7x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceConnectionsAreRefused",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceOutcomesAreUnknown
    interval: 1m
    input_series:
      - series: 'sluice_answers_total{job="sluice-bad",instance="a",kind="hold_purchase",status="outcome_unknown"}'
        values: '0+5x40'
      - series: 'sluice_answers_total{job="sluice-good",instance="a",kind="hold_purchase",status="outcome_unknown"}'
        values: '7x40'
      - series: 'sluice_answers_total{job="sluice-good",instance="a",kind="hold_purchase",status="reserved"}'
        values: '0+5x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceOutcomesAreUnknown",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceOnlyRejections
    interval: 1m
    input_series:
      - series: 'sluice_rejections_total{job="sluice-bad",instance="a",reason="ticket_unknown_key"}'
        values: '0+5x40'
      - series: 'sluice_answers_total{job="sluice-bad",instance="a",kind="reserve_with_ticket",status="reserved"}'
        values: '7x40'
      - series: 'sluice_rejections_total{job="sluice-good",instance="a",reason="ticket_unknown_key"}'
        values: '0+5x40'
      - series: 'sluice_answers_total{job="sluice-good",instance="a",kind="reserve_with_ticket",status="reserved"}'
        values: '0+5x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceOnlyRejections",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceSaleRateIsReached
    interval: 1m
    input_series:
      - series: 'sluice_rejections_total{job="sluice-bad",instance="a",reason="sale_rate"}'
        values: '0+5x40'
      - series: 'sluice_rejections_total{job="sluice-good",instance="a",reason="sale_rate"}'
        values: '7x40'
      - series: 'sluice_rejections_total{job="sluice-good",instance="a",reason="user_rate"}'
        values: '0+5x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceSaleRateIsReached",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceReloadFails
    interval: 1m
    input_series:
      - series: 'sluice_reload_errors{job="sluice-bad",instance="a"}'
        values: '1x40'
      - series: 'sluice_reload_errors{job="sluice-good",instance="a"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceReloadFails",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceCertificateExpiresSoon
    interval: 1m
    input_series:
      - series: 'sluice_tls_certificate_expiry_time_seconds{job="sluice-bad",instance="a"}'
        values: '1728000x40'
      - series: 'sluice_tls_certificate_expiry_time_seconds{job="sluice-good",instance="a"}'
        values: '1900800x40'
      - series: 'sluice_tls_certificate_expiry_time_seconds{job="sluice-good",instance="b"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceCertificateExpiresSoon",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceLoginsAreRefused
    interval: 1m
    input_series:
      - series: 'sluice_logins_refused_total{job="sluice-bad",instance="a"}'
        values: '0+5x40'
      - series: 'sluice_logins_refused_total{job="sluice-good",instance="a"}'
        values: '7x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceLoginsAreRefused",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceRequestsAreForbidden
    interval: 1m
    input_series:
      - series: 'sluice_requests_forbidden_total{job="sluice-bad",instance="a"}'
        values: '0+5x40'
      - series: 'sluice_requests_forbidden_total{job="sluice-good",instance="a"}'
        values: '7x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceRequestsAreForbidden",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceTlsHandshakesFail
    interval: 1m
    input_series:
      - series: 'sluice_tls_handshakes_failed_total{job="sluice-bad",instance="a"}'
        values: '0+5x40'
      - series: 'sluice_tls_handshakes_failed_total{job="sluice-good",instance="a"}'
        values: '7x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceTlsHandshakesFail",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceLineIsPaused
    interval: 1m
    input_series:
      - series: 'sluice_line_phase{job="sluice-bad",instance="a",sale="drop",phase="paused"}'
        values: '1x40'
      - series: 'sluice_line_phase{job="sluice-bad",instance="a",sale="drop",phase="admitting"}'
        values: '0x40'
      - series: 'sluice_line_phase{job="sluice-good",instance="a",sale="drop",phase="paused"}'
        values: '0x40'
      - series: 'sluice_line_phase{job="sluice-good",instance="a",sale="drop",phase="admitting"}'
        values: '1x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceLineIsPaused",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceBeaconValueIsMissing
    interval: 1m
    input_series:
      - series: 'sluice_line_beacon_awaited_time_seconds{job="sluice-bad",instance="a",sale="drop"}'
        values: '500x40'
      - series: 'sluice_line_beacon_awaited_time_seconds{job="sluice-good",instance="a",sale="later"}'
        values: '9000x40'
      - series: 'sluice_line_beacon_awaited_time_seconds{job="sluice-good",instance="a",sale="drop"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceBeaconValueIsMissing",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceStockFallsShort
    interval: 1m
    input_series:
      - series: 'sluice_ledger_shortfall_units{job="sluice-bad",instance="a"}'
        values: '0x9 1x30'
      - series: 'sluice_ledger_shortfall_units{job="sluice-bad",instance="b"}'
        values: '0x9 1x30'
      - series: 'sluice_ledger_shortfall_units{job="sluice-good",instance="a"}'
        values: '1x9 0x30'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceStockFallsShort",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceGroupLags
    interval: 1m
    input_series:
      - series: 'sluice_group_late{job="sluice-bad",instance="a",group="orders"}'
        values: '1x40'
      - series: 'sluice_group_late{job="sluice-good",instance="a",group="orders"}'
        values: '0x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceGroupLags",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceEventIsStuck
    interval: 1m
    input_series:
      - series: 'sluice_group_failed_deliveries_total{job="sluice-bad",instance="a",group="orders"}'
        values: '0+6x40'
      - series: 'sluice_group_oldest_unacknowledged_seconds{job="sluice-bad",instance="a",group="orders"}'
        values: '0+60x40'
      - series: 'sluice_group_failed_deliveries_total{job="sluice-good",instance="a",group="orders"}'
        values: '0+6x40'
      - series: 'sluice_group_oldest_unacknowledged_seconds{job="sluice-good",instance="a",group="orders"}'
        values: '2x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceEventIsStuck",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceGroupHasNoMembers
    interval: 1m
    input_series:
      - series: 'sluice_group_members{job="sluice-bad",instance="a",group="orders"}'
        values: '0x40'
      - series: 'sluice_group_members{job="sluice-good",instance="a",group="orders"}'
        values: '2x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceGroupHasNoMembers",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceDeadLettersRise
    interval: 1m
    input_series:
      - series: 'sluice_group_dead_letters{job="sluice-bad",instance="a",group="orders"}'
        values: '0x4 stale'
      - series: 'sluice_group_dead_letters{job="sluice-bad",group="orders",instance="b"}'
        values: '_x5 2x35'
      - series: 'sluice_group_dead_letters{job="sluice-good",instance="a",group="orders"}'
        values: '2x4 stale'
      - series: 'sluice_group_dead_letters{job="sluice-good",group="orders",instance="b"}'
        values: '_x5 2x35'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceDeadLettersRise",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceReconciliationDiffers
    interval: 1m
    input_series:
      - series: 'sluice_reconciliation_result{job="sluice-bad",instance="a",source="shop",result="different"}'
        values: '1x40'
      - series: 'sluice_reconciliation_age_seconds{job="sluice-bad",instance="a",source="shop"}'
        values: '20x40'
      - series: 'sluice_reconciliation_result{job="sluice-bad",source="shop",result="different",instance="b"}'
        values: '0x40'
      - series: 'sluice_reconciliation_age_seconds{job="sluice-bad",source="shop",instance="b"}'
        values: '900x40'
      - series: 'sluice_reconciliation_result{job="sluice-good",instance="a",source="shop",result="different"}'
        values: '0x40'
      - series: 'sluice_reconciliation_age_seconds{job="sluice-good",instance="a",source="shop"}'
        values: '20x40'
      - series: 'sluice_reconciliation_result{job="sluice-good",source="shop",result="different",instance="b"}'
        values: '1x40'
      - series: 'sluice_reconciliation_age_seconds{job="sluice-good",source="shop",instance="b"}'
        values: '900x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceReconciliationDiffers",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceReconciliationFails
    interval: 1m
    input_series:
      - series: 'sluice_reconciliation_result{job="sluice-bad",instance="a",source="shop",result="failed"}'
        values: '1x40'
      - series: 'sluice_reconciliation_age_seconds{job="sluice-bad",instance="a",source="shop"}'
        values: '20x40'
      - series: 'sluice_reconciliation_result{job="sluice-bad",source="shop",result="failed",instance="b"}'
        values: '0x40'
      - series: 'sluice_reconciliation_age_seconds{job="sluice-bad",source="shop",instance="b"}'
        values: '900x40'
      - series: 'sluice_reconciliation_result{job="sluice-good",instance="a",source="shop",result="failed"}'
        values: '0x40'
      - series: 'sluice_reconciliation_age_seconds{job="sluice-good",instance="a",source="shop"}'
        values: '20x40'
      - series: 'sluice_reconciliation_result{job="sluice-good",source="shop",result="failed",instance="b"}'
        values: '1x40'
      - series: 'sluice_reconciliation_age_seconds{job="sluice-good",source="shop",instance="b"}'
        values: '900x40'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceReconciliationFails",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluicePaymentsAreUnknown
    interval: 1m
    input_series:
      - series: 'sluice_payments_unknown{job="sluice-bad",instance="a"}'
        values: '3x10'
      - series: 'sluice_payments_unknown{job="sluice-good",instance="a"}'
        values: '3 0x9'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluicePaymentsAreUnknown",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceOffersAreUnread
    interval: 1m
    input_series:
      - series: 'sluice_offers_unread{job="sluice-bad",instance="a"}'
        values: '1x10'
      - series: 'sluice_offers_unread{job="sluice-good",instance="a"}'
        values: '1 0x9'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceOffersAreUnread",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceRaffleIsNotDrawn
    interval: 1m
    input_series:
      - series: 'sluice_raffles_undrawn{job="sluice-bad",instance="a"}'
        values: '1x10'
      - series: 'sluice_raffles_undrawn{job="sluice-good",instance="a"}'
        values: '1 0x9'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceRaffleIsNotDrawn",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceBackupIsOld
    interval: 1m
    input_series:
      - series: 'sluice_backup_age_seconds{job="sluice-bad",instance="a"}'
        values: '90000+60x80'
      - series: 'sluice_backup_age_seconds{job="sluice-good",instance="a"}'
        values: '80000+60x80'
      - series: 'sluice_backup_age_seconds{job="sluice-good",instance="b"}'
        values: '1800000000+60x80'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceBackupIsOld",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 1}]

  - name: SluiceServiceFails and SluiceServiceWillFail
    interval: 15s
    input_series:
      - series: 'sluice_service_problem{job="sluice",instance="a",message="lasts"}'
        values: '2x3 stale'
      - series: 'sluice_service_problem{job="sluice",instance="b",message="lasts"}'
        values: '2x3 stale 2x10'
      - series: 'sluice_service_problem{job="sluice",instance="b",message="restarts"}'
        values: '2 2 2 stale'
      - series: 'sluice_service_problem{job="sluice",instance="b",message="expires"}'
        values: '1x15'
    promql_expr_test:
      - expr: count by (message) (ALERTS{alertname="SluiceServiceFails",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{message="lasts"}', value: 1}]
      - expr: count by (message) (ALERTS{alertname="SluiceServiceWillFail",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{message="expires"}', value: 1}]

  - name: SluiceReconciliationIsStale
    interval: 1m
    input_series:
      - series: 'sluice_reconciliation_age_seconds{job="sluice-bad",instance="a",source="old"}'
        values: '0+60x80'
      - series: 'sluice_reconciliation_age_seconds{job="sluice-bad",instance="a",source="lost"}'
        values: '5 5 stale'
      - series: 'sluice_reconciliation_age_seconds{job="sluice-good",instance="a",source="shop"}'
        values: '20x80'
      - series: 'sluice_reconciliation_age_seconds{job="sluice-good",source="shop",instance="b"}'
        values: '0+60x80'
      - series: 'sluice_reconciliation_age_seconds{job="sluice-good",instance="a",source="restarted"}'
        values: '20x60 stale'
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SluiceReconciliationIsStale",alertstate="firing"})
        eval_time: 70m
        exp_samples: [{labels: '{job="sluice-bad"}', value: 2}]
