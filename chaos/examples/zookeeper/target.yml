# ZooKeeper. Its writes are linearizable. A server answers reads by itself, so they can be stale.
name: zookeeper
compose: [compose.yml]
services:
  zookeeper:
    replicas: 3
    disk: /data
    ports: { client: 2181, quorum: 2888, election: 3888 }
    ready: { tcp: srvr, ok: 'Mode: (leader|follower)' }
clients: { port: client }
leader: { tcp: srvr, ok: 'Mode: leader' }
module: adapter.ts
claims: { no-lost-writes: true, monotonic-reads: true, convergence: true, recovery: 40s }
gate:
  - scenario: ../scenarios/kill.yml
  - scenario: ../scenarios/freeze.yml
  - scenario: ../scenarios/minority.yml
  - scenario: ../scenarios/majority.yml
  - scenario: ../scenarios/power-loss.yml
