# MariaDB Galera Cluster. Every node takes writes, as long as it is with a majority.
name: galera
compose: [compose.yml]
# innodb_flush_log_at_trx_commit. 1 flushes each commit, and 0 flushes from time to time.
variables: { flush: 1 }
env: { FLUSH: '{{flush}}' }
services:
  galera:
    replicas: 3
    disk: /data
    may-restart: true
    ports: { client: 3306, group: 4567 }
    ready:
      command: [mariadb, --socket=/tmp/mysql.sock, --execute=SHOW STATUS LIKE 'wsrep_local_state_comment']
      ok: Synced
clients: { port: client, timeout: 3s }
setup:
  - command:
      - mariadb
      - --socket=/tmp/mysql.sock
      - --execute=CREATE DATABASE IF NOT EXISTS lab; CREATE TABLE IF NOT EXISTS lab.lab (k char(40) PRIMARY KEY, v text)
module: adapter.ts
claims: { no-lost-writes: true, convergence: true, recovery: 60s }
gate:
  - scenario: ../scenarios/minority.yml
  - scenario: ../scenarios/power-loss.yml
  # The other nodes are no substitute for a flush when all fail together.
  - {
      scenario: ../scenarios/power-loss.yml,
      name: no-flush,
      variables: { flush: 0 },
      breaks: [no-lost-writes],
    }
