name: b04
compose: [compose.yml]
services: { app: { ports: { http: 8080 } }, store: { ports: { api: 9000 } } }
clients: { port: http }
module: workload.mjs
