# Our own ledger. It has no gate here: `npm run chaos -- sweep --target gate/targets/ledger/sweep.yml`.
#
# This folder describes the ledger as a target of the lab. Read this file first, and then workload.js for the payments.
name: ledger
compose: [../../../docker-compose.yml, ../../../compose/ledger.yml]
services:
  node:
    replicas: 5
    ports: { http: 8000, p2p: 9000 }
  north-1: &process
    ports: { api: 8100 }
    ready: { http: GET /health }
    depends-on: [node]
  north-2: *process
  south-1: *process
  south-2: *process
clients: { port: api }
module: workload.js
# A node that runs on a copy of its data has no vote in the ledger.
copy-volumes: false
claims: { recovery: 30s }
