services:
  app:
    image: blind-apps
    init: true
    command: [node, /app/app.cjs]
    environment: { BUG: '${BUG:-}' }
    stop_grace_period: 2s
    volumes: ['.:/app:ro', '../common:/common:ro']
    depends_on: { db: { condition: service_healthy } }
  db:
    image: blind-apps
    init: true
    command: [sh, /common/postgres.sh]
    environment: { BUG: '${BUG:-}' }
    stop_grace_period: 2s
    user: postgres
    stop_signal: SIGINT
    volumes: ['../common:/common:ro', 'data:/pgdata']
    healthcheck: { test: [CMD, /opt/pgbin/pg_isready, -q, -h, 127.0.0.1], interval: 2s, retries: 30 }
volumes:
  data: {}
