name: b07
compose: [compose.yml]
services: { app: { ports: { http: 8080 } }, origin: { ports: { api: 9000 } } }
clients: { port: http }
module: workload.mjs
