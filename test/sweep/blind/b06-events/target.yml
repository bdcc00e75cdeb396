name: b06
compose: [compose.yml]
services: { app: { ports: { http: 8080 }, replicas: 2 }, db: { ports: { sql: 5432 } } }
clients: { port: http }
module: workload.mjs
