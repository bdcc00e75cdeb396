# A shop that prints all it knows, and crashes when its webhook gets a 503.
# The test adds .env, secret.txt and customer.json.
x-service: &service
  image: aethel/faults:1
  pull_policy: never
  init: true
  volumes: ['./:/code:ro']
services:
  shop:
    <<: *service
    entrypoint: [node, /code/shop.cjs]
    environment: { DB_SENHA: '${FROM_DOT_ENV}', SMTP_PW: '${FROM_JOB}', ANYTHING: '${FROM_VARIABLE}' }
    secrets: [salt]
    depends_on: [backend]
  backend:
    <<: *service
    entrypoint: [node, /code/backend.cjs]
secrets: { salt: { file: secret.txt } }
