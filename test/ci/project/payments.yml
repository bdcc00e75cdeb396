name: payments
compose: [payments-compose.yml]
services:
  shop: { ports: { http: 80 } }
  bank: { ports: { api: 80 } }
clients: { port: http }
module: payments-workload.mjs
