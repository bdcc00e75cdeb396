name: exam
compose: [compose.yml]
services: { app: { ports: { http: 8080 } }, server: { ports: { server: 5000 } } }
clients: { port: http }
module: workload.mjs
claims: { recovery: 8s, calls-end: 4s }
