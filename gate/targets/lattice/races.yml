# The writes of our HTTP API, as a workload for races:
# `npm run chaos -- sweep --target gate/targets/lattice/races.yml --only race`.
name: lattice-races
compose: [../../../docker-compose.yml]
services:
  node:
    replicas: 3
    ports: { http: 8000, p2p: 9000 }
    ready: { http: GET /api/lattice/p2p/status, ok: '"sync_mode":"P2P"' }
clients: { port: http }
module: races.js
