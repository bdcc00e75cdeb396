name: chatty
compose: [compose.yml]
services: { app: { ports: { http: 8080 } }, backend: { ports: { backend: 5000 } } }
clients: { port: http }
module: workload.mjs
