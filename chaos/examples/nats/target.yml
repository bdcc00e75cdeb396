# A key-value bucket of NATS JetStream with three copies, through the text protocol of NATS.
name: nats
compose: [compose.yml]
services:
  nats:
    replicas: 3
    disk: /data
    ports: { client: 4222, route: 6222, monitor: 8222 }
    ready: { port: monitor, http: GET /healthz }
clients: { port: client }
variables:
  hello: "CONNECT {\"verbose\":false}\r\n"
setup:
  - body: '{"name": "KV_lab", "subjects": ["$KV.lab.>"], "num_replicas": 3, "max_msgs_per_subject": 1}'
    tcp: "{{hello}}SUB setup 1\r\nPUB $JS.API.STREAM.CREATE.KV_lab setup {{body|length}}\r\n{{body}}\r\n"
    until: &message 'MSG [^\n]*\n[^\n]*\n'
    ok: '"created"'
leader:
  tcp: "{{hello}}SUB {{node}} 1\r\nPUB $JS.API.STREAM.INFO.KV_lab {{node}} 0\r\n\r\n"
  until: *message
  ok: '"server_name":"(\w+)".*"leader":"\1"'
adapter:
  read:
    body: '{"last_by_subj": "$KV.lab.{{key}}"}'
    tcp: "{{hello}}SUB in.{{id}} 1\r\nPUB $JS.API.STREAM.MSG.GET.KV_lab in.{{id}} {{body|length}}\r\n{{body}}\r\n"
    until: *message
    value: '"data":"([^"]*)"'
    decode: base64
    missing: 'no message found'
  write:
    tcp: "{{hello}}SUB in.{{id}} 1\r\nPUB $KV.lab.{{key}} in.{{id}} {{value|length}}\r\n{{value}}\r\n"
    until: *message
    ok: '"seq": ?[1-9]'
claims: { no-lost-writes: true, convergence: true, recovery: 40s }
gate:
  - scenario: ../scenarios/kill.yml
  - scenario: ../scenarios/freeze.yml
  - scenario: ../scenarios/minority.yml
  - scenario: ../scenarios/majority.yml
  # By default, NATS flushes every two minutes.
  - { scenario: ../scenarios/power-loss.yml, breaks: [no-lost-writes] }
