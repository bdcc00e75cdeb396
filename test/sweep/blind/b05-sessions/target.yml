name: b05
compose: [compose.yml]
services: { app: { ports: { http: 8080 } }, redis: { ports: { redis: 6379 } } }
clients: { port: http }
module: workload.mjs
