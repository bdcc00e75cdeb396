name: b02
compose: [compose.yml]
services: { app: { ports: { http: 8080 } }, hub: { ports: { api: 9000 } } }
clients: { port: http }
module: workload.mjs
