services:
  app:
    image: blind-apps
    init: true
    command: [node, /app/app.cjs]
    environment: { BUG: '${BUG:-}' }
    stop_grace_period: 2s
    volumes: ['.:/app:ro', '../common:/common:ro']
    depends_on: [db]
  worker:
    image: blind-apps
    init: true
    command: [node, /app/worker.cjs]
    environment: { BUG: '${BUG:-}' }
    stop_grace_period: 2s
    volumes: ['.:/app:ro', '../common:/common:ro']
    depends_on: [db]
  db:
    image: blind-apps
    init: true
    command: [sh, /common/postgres.sh]
    environment: { BUG: '${BUG:-}' }
    stop_grace_period: 2s
    user: postgres
    stop_signal: SIGINT
    volumes: ['../common:/common:ro', 'data:/pgdata']
volumes:
  data: {}
