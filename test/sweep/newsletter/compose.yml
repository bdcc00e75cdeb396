# A mailer that prepares itself at its first start, and then waits on an idle connection. BUG switches on one mistake.
x-service: &service
  image: aethel/faults:1
  pull_policy: never
  init: true
  environment: { BUG: '${BUG:-}' }
services:
  mailer:
    <<: *service
    entrypoint: [node, /code/mailer.cjs]
    volumes: ['./:/code:ro', 'mailer:/data']
    depends_on: { store: { condition: service_healthy } }
  store:
    <<: *service
    entrypoint: [node, /code/store.cjs]
    volumes: ['./:/code:ro', 'store:/data']
    healthcheck:
      test: [CMD, bash, -c, ': </dev/tcp/127.0.0.1/5000']
      start_period: 30s
      start_interval: 300ms
volumes: { mailer: {}, store: {} }
