# As target.yml, with the bug `double` switched on. Unlike a variable before the command, this works in every shell.
name: shop
compose: [compose.yml]
env: { BUG: double }
services:
  proxy: { ports: { http: 80 } }
  api: { ports: { api: 3000 } }
  worker: {}
  db: { ports: { sql: 5432 } }
  redis: { ports: { redis: 6379 } }
clients: { port: http }
module: workload.js
claims: { recovery: 20s, all-processed: 6s }
gate:
  - scenario: dependencies.yml
