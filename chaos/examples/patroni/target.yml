# PostgreSQL with failover by Patroni, which keeps its leader's lease in one etcd. Clients of a standby can only read.
name: patroni
compose: [compose.yml]
# Patroni replicates asynchronously by default. `true` sets synchronous_mode and synchronous_mode_strict.
variables: { synchronous: false }
env: { SYNCHRONOUS: '{{synchronous}}' }
services:
  patroni:
    replicas: 3
    disk: /data
    ports: { client: 5432, api: 8008 }
    ready: { port: api, http: GET /patroni, ok: '^200 .*"state": "running"' }
clients: { port: client }
leader: { port: api, http: GET /primary }
setup:
  - command:
      - psql
      - postgres://lab@localhost/postgres
      - --command=CREATE TABLE IF NOT EXISTS lab (key text PRIMARY KEY, value text)
  # Both standbys follow the primary.
  - { port: api, http: GET /primary, ok: '^200 (.*"state": "streaming"){2}' }
module: ../postgres/adapter.ts
claims: { no-lost-writes: true, convergence: true, recovery: 60s }
gate:
  - { scenario: ../scenarios/minority.yml, name: synchronous, variables: { synchronous: true } }
  - { scenario: ../scenarios/power-loss.yml, variables: { synchronous: true } }
  # The primary acknowledges writes behind the cut until it steps down. pg_rewind drops them when it returns.
  - { scenario: ../scenarios/minority.yml, name: asynchronous, breaks: [no-lost-writes] }
