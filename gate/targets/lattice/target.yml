# Our own compose file, treated like any other target. The lab's scenarios also check modes, roots and conflicts.
#
# Start at `services`, which describes the nodes. races.yml is a second target, for the races of a sweep.
name: lattice
compose: [../../../docker-compose.yml]
env: { AETHEL_API_TOKEN: '{{secret}}' }
services:
  node:
    replicas: 3
    disk: /var/lib/aethel
    ports: { http: 8000, p2p: 9000 }
    ready: { http: GET /api/lattice/p2p/status, ok: '"sync_mode":"P2P"' }
clients: { port: http }
adapter:
  read:
    http: GET /api/lattice/state/{{key}}
    headers: { authorization: 'Bearer {{secret}}' }
    value: '^200 .*?"value":"([^"]*)"'
    missing: '^404 '
  write:
    http: PUT /api/lattice/state/{{key}}
    headers: { authorization: 'Bearer {{secret}}', content-type: application/json }
    body: '{"value": "{{value}}"}'
    refused: '^4'
claims: { no-lost-writes: true, convergence: true, availability: 1500ms, recovery: 20s }
gate:
  - scenario: ../../../chaos/examples/scenarios/kill.yml
  - scenario: ../../../chaos/examples/scenarios/freeze.yml
  # There is no consensus: both sides of a cut take writes, and neither sees those of the other.
  - scenario: ../../../chaos/examples/scenarios/minority.yml
    claims: { no-stale-reads: true, linearizable: true }
    breaks: [no-stale-reads, linearizable]
  - { scenario: ../../../chaos/examples/scenarios/majority.yml, claims: { availability: 1500ms } }
  - scenario: ../../../chaos/examples/scenarios/power-loss.yml
