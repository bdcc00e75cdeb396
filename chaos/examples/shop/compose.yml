# A shop as most teams have one. BUG names the mistakes that are switched on; see shop.test.js. Without it, it is sound.
x-build: &build
  context: .
  network: host
  args: { BASE: '${AETHEL_BASE_IMAGE:-node:26-bookworm-slim}' }
x-app: &app
  init: true
  image: shop-app
  pull_policy: never
  restart: unless-stopped
  environment: { BUG: '${BUG:-}', DATABASE_URL: 'postgres://shop@db/postgres' }
  depends_on: { db: { condition: service_healthy }, redis: { condition: service_started } }
x-soon: &soon { interval: 5s, start_period: 60s, start_interval: 300ms }
services:
  proxy:
    image: shop-servers
    pull_policy: never
    command: sh /proxy.sh
    environment: { BUG: '${BUG:-}' }
    volumes: ['./proxy.sh:/proxy.sh:ro']
    ports: ['127.0.0.1:8088:80']
    depends_on: [api]
  api:
    <<: *app
    build: { <<: *build, target: app }
    command: node api.cjs
    healthcheck: { <<: *soon, test: [CMD, bash, -c, ': </dev/tcp/127.0.0.1/3000'] }
  worker: { <<: *app, command: node worker.cjs }
  db:
    image: shop-servers
    pull_policy: never
    build: { <<: *build, target: servers }
    user: postgres
    stop_signal: SIGINT
    environment: { PGDATA: /data/pg }
    command:
      - sh
      - -c
      - |
        [ -e /data/pg ] || { initdb -U shop -A trust -N && echo "host all all samenet trust" >>/data/pg/pg_hba.conf; }
        exec postgres -h "*"
    healthcheck: { <<: *soon, test: [CMD, pg_isready, -h, 127.0.0.1, -U, shop, -d, postgres] }
    volumes: ['db:/data']
  redis:
    image: shop-servers
    pull_policy: never
    command: redis-server --protected-mode no --appendonly yes --dir /data
    volumes: ['redis:/data']
volumes: { db: {}, redis: {} }
