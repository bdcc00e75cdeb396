# etcd, through its JSON gateway.
name: etcd
compose: [compose.yml]
services:
  etcd:
    replicas: 3
    disk: /data
    ports: { client: 2379, peer: 2380 }
    ready: { http: GET /health }
clients: { port: client }
variables: { serializable: false }
leader:
  http: POST /v3/maintenance/status
  body: '{}'
  ok: '"member_id":"(\d+)".*"leader":"\1"'
adapter:
  read:
    http: POST /v3/kv/range
    body: '{"key": "{{key|base64}}", "serializable": {{serializable}}}'
    value: '^200 .*"value":"([^"]*)"'
    decode: base64
    missing: '^200 '
  write:
    http: POST /v3/kv/put
    body: '{"key": "{{key|base64}}", "value": "{{value|base64}}"}'
  cas:
    http: POST /v3/kv/txn
    body: >-
      {"compare": [{"key": "{{key|base64}}", "target": "VALUE", "value": "{{from|base64}}"}],
      "success": [{"requestPut": {"key": "{{key|base64}}", "value": "{{value|base64}}"}}]}
    ok: '^200 .*"succeeded":true'
    mismatch: '^200 '
  list:
    http: POST /v3/kv/range
    body: '{"key": "AA==", "range_end": "AA==", "keys_only": true}'
    value: '"key":"([^"]*)"'
    decode: base64
claims:
  no-lost-writes: true
  no-stale-reads: true
  monotonic-reads: true
  linearizable: true
  convergence: true
  # An election takes 1 to 2 s, and twice that if the votes are split.
  availability: 6s
  recovery: 20s
gate:
  - scenario: ../scenarios/kill.yml
  - scenario: ../scenarios/freeze.yml
  - scenario: ../scenarios/minority.yml
  - scenario: ../scenarios/majority.yml
  - scenario: ../scenarios/power-loss.yml
  - { scenario: ../scenarios/minority.yml, name: five, nodes: 5 }
  # A serializable read is answered by the member alone, also behind a cut.
  - scenario: ../scenarios/minority.yml
    name: serializable
    variables: { serializable: true }
    breaks: [no-stale-reads, linearizable]
