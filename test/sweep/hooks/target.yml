name: hooks
compose: [compose.yml]
services: { app: { ports: { http: 8080 } }, db: { ports: { db: 8080 } } }
clients: { port: http }
module: workload.mjs
