name: b01
compose: [compose.yml]
services: { app: { ports: { http: 8080 } }, payments: { ports: { api: 9000 } }, db: { ports: { sql: 5432 } } }
clients: { port: http }
module: workload.mjs
