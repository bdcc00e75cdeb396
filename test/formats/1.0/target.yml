name: shop
compose: [compose.yml]
profiles: [lab]
env-files: [lab.env]
start-limit: 2m
copy-limit-mib: 64
env: { MODE: '{{mode}}', PASSWORD: '{{secret}}' }
variables: { mode: safe }
services:
  db:
    replicas: 3
    disk: /data
    may-restart: true
    ports: { client: 80, peer: 7946/udp }
    ready: { connect: true, port: client }
  cache: {}
clients: { port: client }
leader: { command: [role, '{{node}}'], ok: '^0 leader' }
setup:
  - { tcp: 'INIT {{body|length}} {{body}}', body: shop, until: '\n' }
adapter:
  read: { http: 'GET /kv/{{key}}', value: '^200 (.*)', decode: base64, missing: '^404', tls: insecure }
  write: { http: 'PUT /kv/{{key}}', body: '{{value|base64}}', headers: { Request-Id: '{{id}}' }, refused: '^503' }
  cas: { http: 'PUT /kv/{{key}}?from={{from}}', body: '{{value|base64}}', mismatch: '^412' }
  list: { http: GET /kv, value: '"(.*?)"' }
  transfer: { http: 'POST /pay/{{from}}/{{to}}' }
  balances: { http: GET /balances, value: '(\w+)=(\d+)' }
claims:
  no-lost-writes: true
  no-stale-reads: true
  monotonic-reads: true
  linearizable: true
  convergence: true
  availability: 6s
  recovery: 20s
gate:
  - experiment: experiment.yml
  - experiment: experiment.yml
    name: fast
    nodes: 5
    variables: { mode: fast }
    claims: { recovery: 1m }
    except: { linearizable: Reads are local. }
    breaks: [no-stale-reads]
