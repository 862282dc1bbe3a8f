# Alert rules for Sluice. docs/operate/monitoring.md explains how to install them.
#
# The label "job" must have one value for each cluster. "critical" means that buyers or data are
# affected now or very soon. "runbook" is a path in the repository of Sluice.
groups:
  - name: sluice-correctness
    rules:
      - alert: SluiceUnitsNotConserved
        expr: sluice_ledger_conservation_error_units != 0
        labels:
          severity: critical
        annotations:
          summary: >-
            Units were created or lost on {{ $labels.instance }}. Stop selling, keep the data of
            all nodes, and report a bug.
          runbook: docs/operate/trouble.md#units-were-created-or-lost

      - alert: SluiceProductsUnbalanced
        expr: sluice_ledger_unbalanced_products > 0
        labels:
          severity: critical
        annotations:
          summary: >-
            The stock of a product on {{ $labels.instance }} is not free + held + sold. Stop
            selling, keep the data of all nodes, and report a bug.
          runbook: docs/operate/trouble.md#units-were-created-or-lost

      - alert: SluiceReplicasDiffer
        expr: sluice_digest_mismatches_total > 0
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $labels.instance }} and another node have different states. Stop selling, keep the
            data of all nodes, and report a bug.
          runbook: docs/operate/trouble.md#units-were-created-or-lost

      - alert: SluiceRivalCluster
        expr: sluice_rival_cluster > 0
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $labels.instance }} has found another cluster with the same stock. Only one may run.
            `sluice status` says which nodes to stop.
          runbook: docs/operate/trouble.md#this-cluster-sells-nothing

  - name: sluice-cluster
    rules:
      # This rule expects that the name of the job starts with "sluice".
      - alert: SluiceNodeDown
        expr: up{job=~"sluice.*"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            Prometheus cannot read the metrics of {{ $labels.instance }}. Check the node and the
            token.
          runbook: docs/operate/trouble.md#one-node-is-down

      - alert: SluiceNoLeader
        expr: sluice_raft_leader == 0
        for: 5s
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $labels.instance }} knows no leader. Check that a majority of the voters can
            communicate.
          runbook: docs/operate/trouble.md#two-nodes-are-down

      - alert: SluiceTooFewVoters
        expr: sluice_raft_voters < 3 and sluice_raft_voters + sluice_raft_learners > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.job }} does not survive the failure of a voter. `sluice status` names the
            learners to promote.
          runbook: docs/operate/trouble.md#too-few-nodes-vote

      - alert: SluiceLeadersAreLost
        expr: |
          changes(sluice_raft_term[10m]) >= 3
          unless on (job) changes(sluice_start_time_seconds[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} has seen several elections, and no node has restarted. Check
            the network, and look for paused processes.
          runbook: docs/operate/trouble.md#answers-are-slow

      - alert: SluicePeerDisconnected
        expr: sluice_peer_connected == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} cannot reach node {{ $labels.peer }}. `sluice node list` shows
            the reason.
          runbook: docs/operate/trouble.md#one-node-is-down

      - alert: SluicePeerLags
        expr: |
          sluice_peer_lag_entries > 1000
          and deriv(sluice_peer_lag_entries[5m]) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: >-
            Node {{ $labels.peer }} of {{ $labels.job }} lags more and more. Check its disk and
            its network.
          runbook: docs/operate/trouble.md#answers-are-slow

      - alert: SluiceLedgerTimeLags
        expr: abs(sluice_ledger_lag_seconds) > 2
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: >-
            Ledger time on {{ $labels.instance }} differs from the clocks by more than 2 s. Check
            the disk and the clocks.
          runbook: docs/operate/trouble.md#a-clock-is-wrong

      - alert: SluiceClockIsWrong
        expr: abs(sluice_clock_offset_seconds) > 2
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: >-
            The clock of {{ $labels.instance }} differs from the other clocks by more than 2 s.
          runbook: docs/operate/trouble.md#a-clock-is-wrong

      - alert: SluiceIdsAreTooOld
        expr: |
          sum by (job) (
            increase(sluice_answers_total{kind!~"query_.*",status="too_old"}[5m])
          ) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.job }} rejects requests because their ids are too old. Check the clocks of
            the application servers.
          runbook: docs/operate/trouble.md#a-clock-is-wrong

      - alert: SluiceNetworkIsSlow
        expr: histogram_quantile(0.99, rate(sluice_read_index_duration_seconds_bucket[5m])) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} needs more than 50 ms to confirm its leadership, so refusals
            are slow. Check the network between the nodes.
          runbook: docs/operate/trouble.md#answers-are-slow

  - name: sluice-storage
    rules:
      - alert: SluiceDiskIsSlow
        expr: histogram_quantile(0.99, rate(sluice_log_fsync_duration_seconds_bucket[5m])) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            A sync of the log on {{ $labels.instance }} takes more than 50 ms. The disk limits the
            rate of holds.
          runbook: docs/operate/trouble.md#answers-are-slow

      # 4 times log.disk_free_min. Change the rule if you change this setting.
      - alert: SluiceDiskIsNearlyFull
        expr: sluice_disk_free_bytes < 4 * 256 * 1024 ^ 2
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            The disk of {{ $labels.instance }} is nearly full. Soon no hold will be
            possible.
          runbook: docs/operate/trouble.md#the-disk-is-nearly-full

      - alert: SluiceDisksStopReservations
        expr: sluice_stopped_by_disks == 1
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: >-
            Buyers of {{ $labels.job }} get no holds, because the leader or a majority lacks
            disk space. `sluice status` names the nodes.
          runbook: docs/operate/trouble.md#the-disk-is-nearly-full

      - alert: SluiceMemoryIsNearlyFull
        expr: sluice_memory_fill_ratio >= 0.8
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} has used at least 80 percent of what its memory limit allows.
          runbook: docs/operate/capacity.md#the-memory-limit

      - alert: SluiceMemoryStopsReservations
        expr: sluice_stopped_by_memory == 1
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: >-
            Buyers of {{ $labels.job }} get no holds, because the leader or a majority lacks
            memory.
          runbook: docs/operate/capacity.md#the-memory-limit

      - alert: SluiceLedgerIsNearlyFull
        expr: sluice_ledger_fill_ratio >= 0.8
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: >-
            A table of the ledger on {{ $labels.instance }} is at least 80 percent full.
          runbook: docs/operate/capacity.md#the-ledger-is-nearly-full

      - alert: SluiceEventsAreMissing
        expr: delta(sluice_events_missing[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} lacks more events than before. Other nodes may still have them.
          runbook: docs/operate/trouble.md#events-are-missing-or-lost

      - alert: SluiceEventsAreLost
        expr: sluice_events_lost > 0
        labels:
          severity: critical
        annotations:
          summary: >-
            No node of {{ $labels.job }} has some events. Run `sluice reconcile` to find the
            affected orders.
          runbook: docs/operate/trouble.md#events-are-missing-or-lost

      - alert: SluiceEventReadsFail
        expr: sluice_events_reads_failed_total > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            An event file of {{ $labels.instance }} is damaged, or its disk fails. The log of the
            node names the file.
          runbook: docs/operate/trouble.md#events-are-missing-or-lost

      # A disk can be too small for the next rule.
      - alert: SluiceUnreadEventsFillTheDisk
        expr: sluice_events_disk_bytes > sluice_disk_free_bytes and on (job) sluice_group_late == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            Events use more of the disk of {{ $labels.instance }} than is free, and a consumer group
            lags. Start its consumer, or decide that it may lose events.
          runbook: docs/reference/groups.md#limit-the-stored-events

      # 2 times stream.retention_bytes. Change the rule if you change this setting.
      - alert: SluiceEventsUseTooMuchDisk
        expr: sluice_events_disk_bytes > 2 * 16 * 1024 ^ 3
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} keeps too many events, because a consumer group does not
            advance.
          runbook: docs/operate/reconciliation.md#find-out-why-a-group-lags

  - name: sluice-clients
    rules:
      # 80 percent of limits.replica_frames_max. Change the rule if you change this setting.
      - alert: SluiceRequestQueueIsNearlyFull
        expr: sluice_queue_depth{queue="requests"} > 0.8 * 4096
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: >-
            Requests wait too long in the queue of {{ $labels.instance }}.
          runbook: docs/operate/trouble.md#answers-are-slow

      - alert: SluiceNodeIsOverloaded
        expr: sluice_connections_waiting > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} gets more requests than it can decide.
          runbook: docs/operate/trouble.md#answers-are-slow

      - alert: SluiceSlowClientsAreClosed
        expr: increase(sluice_faults_total{code="slow_client"}[5m]) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} closes connections that do not read their replies.
          runbook: docs/reference/node.md#hostile-clients

      - alert: SluiceConnectionsAreNearlyUsedUp
        expr: sluice_connections_open / sluice_connections_max >= 0.9
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} has used at least 90 percent of its connections.
          runbook: docs/operate/trouble.md#answers-are-slow

      - alert: SluiceConnectionsAreRefused
        expr: increase(sluice_connections_refused_total[5m]) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} has reached its maximum of connections.
          runbook: docs/operate/trouble.md#answers-are-slow

      - alert: SluiceOutcomesAreUnknown
        expr: |
          sum by (job, instance) (increase(sluice_answers_total{status="outcome_unknown"}[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            Clients of {{ $labels.instance }} must repeat requests with an unknown outcome. Look for
            restarts of nodes.
          runbook: docs/operate/trouble.md#a-client-got-no-answer

      - alert: SluiceOnlyRejections
        expr: |
          sum by (job) (increase(sluice_rejections_total[5m])) > 10
          unless sum by (job) (increase(sluice_answers_total{status="reserved"}[5m])) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.job }} rejects requests, and no hold succeeds. Check the keys and
            the clock of the gateway.
          runbook: docs/reference/sales.md#refused-tickets

      - alert: SluiceSaleRateIsReached
        expr: increase(sluice_rejections_total{reason="sale_rate"}[5m]) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: >-
            The rate limit of a drop on {{ $labels.instance }} delays buyers who have passed all
            other checks.
          runbook: docs/guides/sales.md#rate-limits

  - name: sluice-access
    rules:
      - alert: SluiceReloadFails
        expr: sluice_reload_errors > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.instance }} cannot use its changed accounts or certificates. It would not
            start again.
          runbook: docs/operate/trouble.md#a-node-does-not-start

      # 21 days is tls.expiry_warning. Change the rule if you change this setting.
      - alert: SluiceCertificateExpiresSoon
        expr: (sluice_tls_certificate_expiry_time_seconds > 0) - time() < 21 * 86400
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: >-
            The certificate of {{ $labels.instance }} or its authority expires soon, or has
            expired.
          runbook: docs/operate/security.md#renew-the-certificates

      - alert: SluiceLoginsAreRefused
        expr: increase(sluice_logins_refused_total[5m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            A client of {{ $labels.instance }} has no token, or a revoked one.
          runbook: docs/reference/access.md#send-a-token

      - alert: SluiceRequestsAreForbidden
        expr: increase(sluice_requests_forbidden_total[5m]) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            An account on {{ $labels.instance }} lacks a role, or its token has leaked.
          runbook: docs/operate/security.md#a-token-has-leaked

      - alert: SluiceTlsHandshakesFail
        expr: increase(sluice_tls_handshakes_failed_total[5m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            TLS handshakes with {{ $labels.instance }} fail. Check the certificate and the
            clients.
          runbook: docs/reference/access.md#tls

  # Each node exports these problems. The range bridges an election, during which none does.
  - name: sluice-services
    rules:
      - alert: SluiceServiceFails
        expr: max by (job, kind, code, message) (last_over_time(sluice_service_problem[1m])) == 2
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: >-
            {{ $labels.message }} It belongs to {{ $labels.job }}.
          runbook: docs/operate/trouble.md#a-service-has-a-problem

      - alert: SluiceServiceWillFail
        expr: max by (job, kind, code, message) (last_over_time(sluice_service_problem[1m])) == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.message }} It belongs to {{ $labels.job }}.
          runbook: docs/operate/trouble.md#a-service-has-a-problem

  - name: sluice-lines
    rules:
      - alert: SluiceLineIsPaused
        expr: max by (job, sale) (sluice_line_phase{phase="paused"}) == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: >-
            The waiting room of {{ $labels.sale }} admits no users. A consumer group lags, the disk
            or the ledger is full, or an operator has postponed the drop.
          runbook: docs/operate/reconciliation.md#find-out-why-a-group-lags

      - alert: SluiceBeaconValueIsMissing
        expr: time() - max by (job, sale) (sluice_line_beacon_awaited_time_seconds > 0) > 30
        labels:
          severity: critical
        annotations:
          summary: >-
            The beacon of {{ $labels.sale }} has published its value. Pass it in with `sluice room
            value` before the start, or the order is not proven.
          runbook: docs/guides/waiting-room.md#add-a-beacon

  - name: sluice-orders
    rules:
      - alert: SluiceStockFallsShort
        expr: max by (job) (sluice_ledger_shortfall_units) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            A count in {{ $labels.job }} has found fewer units than buyers hold, so some payments
            will be refunded. The console lists the products first. Count them again, or restock.
          runbook: docs/operate/trouble.md#a-product-has-a-shortfall

      - alert: SluiceGroupLags
        expr: sluice_group_late == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: >-
            The consumer group {{ $labels.group }} lags.
          runbook: docs/operate/reconciliation.md#find-out-why-a-group-lags

      - alert: SluiceEventIsStuck
        expr: |
          increase(sluice_group_failed_deliveries_total[5m]) > 0
          and sluice_group_oldest_unacknowledged_seconds > 300
        labels:
          severity: critical
        annotations:
          summary: >-
            The consumer of the group {{ $labels.group }} keeps failing on an event. Nothing is
            lost, but later orders wait.
          runbook: docs/operate/reconciliation.md#find-out-why-a-group-lags

      - alert: SluiceGroupHasNoMembers
        expr: sluice_group_members == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: >-
            No consumer reads the events of the group {{ $labels.group }}.
          runbook: docs/operate/reconciliation.md#find-out-why-a-group-lags

      # Only the leader exports groups. The rule also compares values of different leaders.
      - alert: SluiceDeadLettersRise
        expr: |
          max by (job, group) (sluice_group_dead_letters)
          > min by (job, group) (min_over_time(sluice_group_dead_letters[10m]))
        labels:
          severity: warning
        annotations:
          summary: >-
            The group {{ $labels.group }} cannot process some events. `sluice dead list` shows
            them.
          runbook: docs/operate/reconciliation.md#dead-letters

      # Several nodes may have a report of a source. Only the newest one counts.
      - alert: SluiceReconciliationDiffers
        expr: |
          max by (job, source) (
            sluice_reconciliation_result{result="different"} == 1
            and on (job, instance, source) bottomk by (job, source) (1, sluice_reconciliation_age_seconds)
          )
        labels:
          severity: critical
        annotations:
          summary: >-
            The orders of {{ $labels.source }} differ from the ledger.
          runbook: docs/operate/reconciliation.md#compare-the-order-table

      # Several nodes may have a report of a source. Only the newest one counts.
      - alert: SluiceReconciliationFails
        expr: |
          max by (job, source) (
            sluice_reconciliation_result{result="failed"} == 1
            and on (job, instance, source) bottomk by (job, source) (1, sluice_reconciliation_age_seconds)
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.source }} cannot compare its orders with the ledger. `/reports` on the ops
            port shows the reason.
          runbook: docs/operate/reconciliation.md#compare-the-order-table

      - alert: SluicePaymentsAreUnknown
        expr: max by (job) (sluice_payments_unknown) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Staff must decide {{ $value }} payments. `sluice payment unknown` lists them.
          runbook: docs/reference/payments.md#unknown

      - alert: SluiceOffersAreUnread
        expr: max by (job) (sluice_offers_unread) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: No consumer has read {{ $value }} offers to waiting carts. They wait for up to a day.
          runbook: docs/reference/waiting-carts.md#the-time-to-answer

      - alert: SluiceRaffleIsNotDrawn
        expr: max by (job) (sluice_raffles_undrawn) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A drop has started, but sells nothing until its raffle is drawn. `sluice drop waiting` says why.
          runbook: docs/reference/waiting-carts.md#prove-the-draw

      # 90000 s suits a daily backup. The alert also fires if there never was one.
      - alert: SluiceBackupIsOld
        expr: min by (job) (sluice_backup_age_seconds) > 90000
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: No backup has succeeded for a day. Read the output of `sluice backup`.
          runbook: docs/operate/backup.md#take-backups

      # Raise 3600 and 1h if you compare less often. The second part finds a source whose report was
      # lost in a restart.
      - alert: SluiceReconciliationIsStale
        expr: |
          min by (job, source) (sluice_reconciliation_age_seconds) > 3600
          or (
            max by (job, source) (present_over_time(sluice_reconciliation_age_seconds[1d]))
            unless max by (job, source) (present_over_time(sluice_reconciliation_age_seconds[1h]))
          )
        labels:
          severity: warning
        annotations:
          summary: >-
            {{ $labels.source }} has not reported a reconciliation for an hour. Check that it
            runs.
          runbook: docs/operate/reconciliation.md#compare-the-order-table
