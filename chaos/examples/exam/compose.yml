# An application that uses one library in the ordinary way, and its server. ./main.ts sets the variables.
x-base: &base { BASE: '${AETHEL_BASE_IMAGE:-node:26-bookworm-slim}' }
services:
  app:
    build: { context: ., target: app, network: host, args: { <<: *base, PACKAGE: '${PACKAGE:-ioredis}' } }
    init: true
    command: node ${APP:-ioredis}.cjs
    depends_on: { server: { condition: service_healthy } }
  server:
    build:
      { context: ., target: server, network: host, args: { <<: *base, SERVER: '${SERVER:-redis-server}' } }
    init: true
    command: sh /server.sh ${SERVER:-redis-server}
    stop_grace_period: 2s
    healthcheck:
      {
        test: [CMD, bash, -c, ': </dev/tcp/127.0.0.1/5000'],
        interval: 30s,
        start_period: 30s,
        start_interval: 300ms,
      }
