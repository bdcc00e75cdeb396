name: canaries
compose: [compose.yml]
variables: { colour: none }
env: { FROM_VARIABLE: '{{colour}}' }
services:
  shop: { ports: { http: 8080 } }
  backend: { ports: { hooks: 8081, smtp: 2525, sql: 5432 } }
clients: { port: http }
module: workload.mjs
