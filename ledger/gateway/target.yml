# Describes the example gateway to the lab (README.md). It names no fault.
name: gateway
compose: [../../docker-compose.yml, compose.yml]
variables: { version: original }
env:
  GATEWAY_VERSION: '{{version}}'
  LEDGER_TOKEN: '{{secret}}'
# The ledger's nodes are not listed, so they get no faults. The gate tests those.
services:
  gateway:
    ports: { http: 8080 }
  ledger:
    ports: { api: 8100 }
    ready: { http: GET /health, port: api }
clients: { port: http }
module: workload.js
# A node that runs on a copy of its data has no vote in the ledger.
copy-volumes: false
