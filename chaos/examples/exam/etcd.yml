name: exam-etcd
compose: [etcd-compose.yml]
services: { server: { ports: { client: 5000 }, ready: { http: GET /health } } }
clients: { port: client }
adapter:
  read:
    http: POST /v3/kv/range
    body: '{"key": "{{key|base64}}"}'
    value: '^200 .*"value":"([^"]*)"'
    decode: base64
    missing: '^200 '
  write:
    http: POST /v3/kv/put
    body: '{"key": "{{key|base64}}", "value": "{{value|base64}}"}'
claims: { no-lost-writes: true }
