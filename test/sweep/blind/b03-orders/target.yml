name: b03
compose: [compose.yml]
services: { app: { ports: { http: 8080 } }, db: { ports: { sql: 5432 } } }
clients: { port: http }
module: workload.mjs
