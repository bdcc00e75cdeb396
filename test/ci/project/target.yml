name: web
compose: [compose.yml]
services:
  web:
    replicas: 2
    ports: { http: 80 }
clients: { port: http }
steady: { http: GET / }
claims: { recovery: 60s }
gate:
  - scenario: one.yml
