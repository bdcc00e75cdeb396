# Each alert: silent at the first time, and firing at the second. Run it with promtool, which comes with Prometheus.
rule_files: [alerts.yml]
evaluation_interval: 15s

tests:
  - name: AethelNodeDown
    interval: 1m
    input_series:
      - series: 'up{instance="a",job="aethel"}'
        values: '1 1 0x10'
    alert_rule_test:
      - { eval_time: 2m, alertname: AethelNodeDown }
      - eval_time: 3m
        alertname: AethelNodeDown
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, job: aethel }
            exp_annotations:
              summary: 'a does not respond'
              description: 'The other nodes keep working, but writes with w=all fail.'

  - name: AethelOutOfTouch
    interval: 1m
    input_series:
      - series: 'aethel_sync_mode{instance="a",job="aethel",mode="NONE"}'
        values: '0 0 1x10'
      - series: 'aethel_members{instance="a",job="aethel",state="counted"}'
        values: '3x12'
    alert_rule_test:
      - { eval_time: 2m, alertname: AethelOutOfTouch }
      - eval_time: 3m
        alertname: AethelOutOfTouch
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, job: aethel, mode: NONE }
            exp_annotations:
              summary: 'a reaches no member over either lung'
              description: 'The node still responds to clients, but it neither sends nor receives changes.'

  - name: AethelSecondLung
    interval: 1m
    input_series:
      - series: 'aethel_sync_mode{instance="a",job="aethel",mode="HTTP"}'
        values: '0 0 1x10'
    alert_rule_test:
      - { eval_time: 2m, alertname: AethelSecondLung }
      - eval_time: 3m
        alertname: AethelSecondLung
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, job: aethel, mode: HTTP }
            exp_annotations:
              summary: 'a has failed over to HTTP'
              description: 'Nothing is lost. P2P reaches no member, so if HTTP fails too, the node is isolated.'

  - name: AethelNotReady
    interval: 1m
    input_series:
      - series: 'aethel_not_ready{instance="a",job="aethel",reason="clock"}'
        values: '0 0 1x10'
      - series: 'aethel_not_ready{instance="a",job="aethel",reason="lungs"}'
        values: '1x12'
    alert_rule_test:
      - { eval_time: 3m, alertname: AethelNotReady }
      - eval_time: 5m
        alertname: AethelNotReady
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, job: aethel, reason: clock }
            exp_annotations:
              summary: 'a is not ready: clock'
              description: 'GET /ready at this node returns the full reason.'

  - name: AethelStatesDiffer
    interval: 1m
    input_series:
      - series: 'aethel_unequal_peers{instance="a",job="aethel"}'
        values: '1 1 0 1x20'
      - series: 'aethel_confirmed_records{instance="a",job="aethel"}'
        values: '500+1x23'
      - series: 'aethel_unequal_peers{instance="busy",job="aethel"}'
        values: '2x23'
      - series: 'aethel_confirmed_records{instance="busy",job="aethel"}'
        values: '0+600x23'
    alert_rule_test:
      - { eval_time: 12m, alertname: AethelStatesDiffer }
      - eval_time: 14m
        alertname: AethelStatesDiffer
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, job: aethel }
            exp_annotations:
              summary: 'a and other members have had different states for ten minutes'
              description: 'A member is offline, or something prevents records from replicating.'

  - name: AethelStateNearlyFull
    interval: 1m
    input_series:
      - series: 'aethel_state_bytes{instance="a",job="aethel",in="store"}'
        values: '80 90x15'
      - series: 'aethel_state_bytes_max{instance="a",job="aethel",in="store"}'
        values: '100x16'
    alert_rule_test:
      - { eval_time: 5m, alertname: AethelStateNearlyFull }
      - eval_time: 7m
        alertname: AethelStateNearlyFull
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, job: aethel, in: store }
            exp_annotations:
              summary: 'a has used 90% of its store'
              description: 'At the limit, the node responds to writes with status 507.'

  - name: AethelMemberSilent
    interval: 1m
    input_series:
      - series: 'aethel_members{instance="a",job="aethel",state="silent"}'
        values: '0 2x15'
    alert_rule_test:
      - { eval_time: 2m, alertname: AethelMemberSilent }
      - eval_time: 4m
        alertname: AethelMemberSilent
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, job: aethel, state: silent }
            exp_annotations:
              summary: 'a receives no messages from 2 members'
              description: 'These members count towards majorities until they leave, or are forgotten or revoked.'

  - name: AethelUnconfirmedWrites
    interval: 1m
    input_series:
      - series: 'aethel_unconfirmed_writes{instance="a",job="aethel"}'
        values: '7x15'
      - series: 'aethel_members{instance="a",job="aethel",state="counted"}'
        values: '5x15'
      - series: 'aethel_members{instance="a",job="aethel",state="silent"}'
        values: '2x5 3x10'
    alert_rule_test:
      - { eval_time: 5m, alertname: AethelUnconfirmedWrites }
      - eval_time: 8m
        alertname: AethelUnconfirmedWrites
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, job: aethel }
            exp_annotations:
              summary: 'a reaches no majority, and has 7 writes on too few disks'
              description: "These writes are lost if the node's disk is lost. Reconnect the node."

  - name: AethelDisputedValues
    interval: 1m
    input_series:
      - series: 'aethel_disputed_values_total{instance="a",job="aethel"}'
        values: '0x5 3x20'
    alert_rule_test:
      - { eval_time: 4m, alertname: AethelDisputedValues }
      - eval_time: 6m
        alertname: AethelDisputedValues
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, job: aethel }
            exp_annotations:
              summary: 'A member instructs a to drop values that were not replaced'
              description: 'The values are kept. The member is malicious, or its state directory was
                replaced by an old copy.'

  - name: AethelLungsUnsteady
    interval: 1m
    input_series:
      - series: 'aethel_mode_switches_total{instance="a",job="aethel",from="P2P",to="HTTP"}'
        values: '0x10 1+1x20'
    alert_rule_test:
      - { eval_time: 10m, alertname: AethelLungsUnsteady }
      - eval_time: 20m
        alertname: AethelLungsUnsteady
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: 'a has changed its mode 10 times in ten minutes'
              description: 'The network between the P2P ports fails intermittently.'

  - name: AethelSlowDisk
    interval: 1m
    input_series:
      - series: 'aethel_commit_duration_seconds_bucket{instance="a",job="aethel",le="0.25"}'
        values: '0x40'
      - series: 'aethel_commit_duration_seconds_bucket{instance="a",job="aethel",le="0.5"}'
        values: '0+10x40'
      - series: 'aethel_commit_duration_seconds_bucket{instance="a",job="aethel",le="+Inf"}'
        values: '0+10x40'
    alert_rule_test:
      - { eval_time: 4m, alertname: AethelSlowDisk }
      - eval_time: 20m
        alertname: AethelSlowDisk
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations:
              summary: 'One commit in a hundred takes 497.5ms at a'
              description: 'Each write waits for the disk.'

  - name: AethelLogLinesLost
    interval: 1m
    input_series:
      - series: 'aethel_log_lines_dropped_total{instance="a",job="aethel",reason="slow",sink="stdout"}'
        values: '0x5 3x20'
    alert_rule_test:
      - { eval_time: 4m, alertname: AethelLogLinesLost }
      - eval_time: 6m
        alertname: AethelLogLinesLost
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, reason: slow }
            exp_annotations:
              summary: 'a loses log lines: slow'
              description: 'The reader of the log is too slow or has exited, or the disk of the log file is full.'

  - name: AethelWarnings
    interval: 1m
    input_series:
      - series: 'aethel_degraded{condition="threads",instance="a",job="aethel"}'
        values: '0 1x20'
    alert_rule_test:
      - { eval_time: 10m, alertname: AethelWarnings }
      - eval_time: 12m
        alertname: AethelWarnings
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, job: aethel, condition: threads }
            exp_annotations:
              summary: 'a is degraded: threads'
              description: 'GET /ready at this node reports what to do.'

  - name: AethelCertificateExpires
    interval: 1m
    input_series:
      - series: 'aethel_certificate_expiry_timestamp_seconds{instance="a"}'
        values: '259500x10'
    alert_rule_test:
      - { eval_time: 4m, alertname: AethelCertificateExpires }
      - eval_time: 6m
        alertname: AethelCertificateExpires
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: 'A TLS certificate of a expires within three days, or has expired'
              description: 'Clients cannot connect after that.'

  - name: AethelLedgerArchiveFailing
    interval: 1m
    input_series:
      - series: 'aethel_ledger_archive_failing{instance="a",job="ledger"}'
        values: '0 0 1x10'
    alert_rule_test:
      - { eval_time: 2m, alertname: AethelLedgerArchiveFailing }
      - eval_time: 3m
        alertname: AethelLedgerArchiveFailing
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, job: ledger }
            exp_annotations:
              summary: 'The ledger process a cannot write its archive'
              description: 'Payments continue, but older entries accumulate on the nodes until the disk works again.'
