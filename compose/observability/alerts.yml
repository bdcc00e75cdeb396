# What an operator should be told. `npm run docs` lists these alerts in docs/reference/metrics.md.
#
# `promtool test rules compose/observability/alerts.test.yml` tests each of them.
groups:
  - name: aethel
    rules:
      - record: aethel:writes:rate1m
        expr: sum by (instance, outcome) (rate(aethel_writes_total[1m]))
      - record: aethel:commit_seconds:p99
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(aethel_commit_duration_seconds_bucket[5m])))

      - alert: AethelNodeDown
        expr: up{job="aethel"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} does not respond'
          description: The other nodes keep working, but writes with w=all fail.

      - alert: AethelOutOfTouch
        expr: aethel_sync_mode{mode="NONE"} == 1 and on (instance) aethel_members{state="counted"} > 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} reaches no member over either lung'
          description: The node still responds to clients, but it neither sends nor receives changes.

      - alert: AethelSecondLung
        expr: aethel_sync_mode{mode="HTTP"} == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has failed over to HTTP'
          description: Nothing is lost. P2P reaches no member, so if HTTP fails too, the node is isolated.

      - alert: AethelNotReady
        expr: aethel_not_ready{reason!="lungs"} == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} is not ready: {{ $labels.reason }}'
          description: GET /ready at this node returns the full reason.

      - alert: AethelStatesDiffer
        # Roots always differ under steady writes. That is fine while all peers confirm over one record a second.
        expr: min_over_time(aethel_unequal_peers[5m]) > 0 unless delta(aethel_confirmed_records[5m]) > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} and other members have had different states for ten minutes'
          description: A member is offline, or something prevents records from replicating.

      - alert: AethelStateNearlyFull
        expr: aethel_state_bytes / aethel_state_bytes_max > 0.85
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its {{ $labels.in }}'
          description: At the limit, the node responds to writes with status 507.

      - alert: AethelMemberSilent
        expr: aethel_members{state="silent"} > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} receives no messages from {{ $value }} members'
          description: These members count towards majorities until they leave, or are forgotten or revoked.

      - alert: AethelUnconfirmedWrites
        expr: >-
          aethel_unconfirmed_writes > 0 and on (instance)
          2 * aethel_members{state="silent"} >= on (instance) aethel_members{state="counted"}
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} reaches no majority, and has {{ $value }} writes on too few disks'
          description: These writes are lost if the node's disk is lost. Reconnect the node.

      - alert: AethelDisputedValues
        expr: increase(aethel_disputed_values_total[10m]) > 0
        labels: { severity: critical }
        annotations:
          summary: A member instructs {{ $labels.instance }} to drop values that were not replaced
          description: The values are kept. The member is malicious, or its state directory was replaced by an old copy.

      - alert: AethelLungsUnsteady
        expr: sum by (instance) (increase(aethel_mode_switches_total[10m])) > 6
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has changed its mode {{ $value | humanize }} times in ten minutes'
          description: The network between the P2P ports fails intermittently.

      - alert: AethelSlowDisk
        expr: aethel:commit_seconds:p99 > 0.25
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'One commit in a hundred takes {{ $value | humanizeDuration }} at {{ $labels.instance }}'
          description: Each write waits for the disk.

      - alert: AethelLogLinesLost
        expr: sum by (instance, reason) (increase(aethel_log_lines_dropped_total[10m])) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} loses log lines: {{ $labels.reason }}'
          description: The reader of the log is too slow or has exited, or the disk of the log file is full.

      - alert: AethelWarnings
        expr: aethel_degraded == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is degraded: {{ $labels.condition }}'
          description: GET /ready at this node reports what to do.

      - alert: AethelCertificateExpires
        expr: aethel_certificate_expiry_timestamp_seconds - time() < 3 * 86400
        labels: { severity: critical }
        annotations:
          summary: A TLS certificate of {{ $labels.instance }} expires within three days, or has expired
          description: Clients cannot connect after that.

      - alert: AethelLedgerArchiveFailing
        expr: aethel_ledger_archive_failing == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'The ledger process {{ $labels.instance }} cannot write its archive'
          description: Payments continue, but older entries accumulate on the nodes until the disk works again.
