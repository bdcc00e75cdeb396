name: newsletter
compose: [compose.yml]
services: { mailer: { ports: { http: 8080 } }, store: { ports: { store: 5000 } } }
clients: { port: http }
module: workload.mjs
claims: { recovery: 25s }
