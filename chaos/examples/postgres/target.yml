# PostgreSQL with synchronous streaming replication and no failover. Clients of a standby can only read.
name: postgres
compose: [compose.yml]
services:
  postgres:
    replicas: 3
    disk: /data
    ports: { client: 5432 }
    ready:
      { command: [bash, -c, 'exec /usr/lib/postgresql/*/bin/pg_isready --host localhost --username lab'] }
clients: { port: client }
variables: { transactions: true }
leader: { command: [test, '!', -e, /data/postgres/standby.signal] }
setup:
  - command:
      [
        psql,
        'postgres://lab@localhost/postgres',
        -c,
        'CREATE TABLE IF NOT EXISTS lab (key text PRIMARY KEY, value text)',
        -c,
        'CREATE TABLE IF NOT EXISTS accounts (key text PRIMARY KEY, balance integer)',
      ]
module: adapter.ts
claims: { no-lost-writes: true, monotonic-reads: true, convergence: true, conservation: true, recovery: 40s }
gate:
  - scenario: ../scenarios/kill.yml
  - scenario: ../scenarios/freeze.yml
  - scenario: ../scenarios/minority.yml
  - scenario: ../scenarios/majority.yml
  - scenario: ../scenarios/power-loss.yml
  # The other standby confirms the commits, and this one goes on answering reads.
  - scenario: ../scenarios/follower.yml
    claims: { no-stale-reads: true, availability: 2s }
    breaks: [no-stale-reads]
  # Without its standbys, the primary commits the first half of a transfer and never answers.
  - scenario: ../scenarios/minority.yml
    name: no-transactions
    variables: { transactions: false }
    breaks: [conservation]
