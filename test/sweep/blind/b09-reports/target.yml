name: b09
compose: [compose.yml]
services: { app: { ports: { http: 8080 } }, worker: {}, db: { ports: { sql: 5432 } } }
clients: { port: http }
module: workload.mjs
