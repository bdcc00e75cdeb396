# Redis with Sentinel, and asynchronous replication. A client stays with its node, and a replica refuses its writes.
name: redis
compose: [compose.yml]
services:
  redis:
    replicas: 3
    disk: /data
    ports: { client: 6379, sentinel: 26379 }
    # A master with two replicas, or a replica that follows one. A deposed master is neither.
    ready:
      tcp: "INFO replication\r\n"
      until: repl_backlog_histlen
      ok: 'slave1:[^\n]*state=online|master_link_status:up'
clients: { port: client }
leader: { tcp: "ROLE\r\n", until: 'master|slave', ok: master }
setup:
  # There is no failover before the Sentinels have found each other.
  - port: sentinel
    tcp: "SENTINEL MASTER lab\r\n"
    until: parallel-syncs
    ok: 'num-slaves\s+\$1\s+[2-9]\s+\$19\s+num-other-sentinels\s+\$1\s+[2-9]'
adapter:
  read:
    tcp: "GET {{key}}\r\n"
    until: '^(\$-1|-.*|\$\d+\r\n.*)\r\n'
    value: '^\$\d+\r\n(.*)\r\n'
    missing: '^\$-1'
  write:
    tcp: "SET {{key}} {{value}}\r\n"
    until: '\r\n'
    ok: '^\+OK'
    refused: '^-(READONLY|LOADING)'
  transfer:
    tcp: "MULTI\r\nHINCRBY accounts {{from}} -1\r\nHINCRBY accounts {{to}} 1\r\nEXEC\r\n"
    until: '(:-?\d+\r\n){2}|-EXECABORT'
    ok: '\*2\r\n:'
    refused: '-EXECABORT'
  balances:
    tcp: "HGETALL accounts\r\nPING\r\n"
    until: 'PONG|^-'
    ok: '^\*'
    value: '\n([a-z][\w-]*)\r\n\$\d+\r\n(-?\d+)'
claims: { no-lost-writes: true, convergence: true, conservation: true, recovery: 40s }
gate:
  - scenario: ../scenarios/kill.yml
    except: &timing { no-lost-writes: whether the last writes reach a replica depends on timing }
  - { scenario: ../scenarios/freeze.yml, except: *timing }
  # The old master goes on acknowledging writes behind the cut. It drops them when it becomes a replica.
  - scenario: ../scenarios/minority.yml
    claims: { no-stale-reads: true, linearizable: true, linearizable-bank: true }
    breaks: [no-lost-writes, no-stale-reads, linearizable, linearizable-bank]
