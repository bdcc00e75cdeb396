name: b10
compose: [compose.yml]
services: { app: { ports: { http: 8080 } }, catalog: { ports: { api: 9000 } } }
clients: { port: http }
module: workload.mjs
