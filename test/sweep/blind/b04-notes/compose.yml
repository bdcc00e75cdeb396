services:
  app:
    image: blind-apps
    init: true
    command: [node, /app/app.cjs]
    environment: { BUG: '${BUG:-}' }
    stop_grace_period: 2s
    volumes: ['.:/app:ro', '../common:/common:ro']
    depends_on: [store]
  store:
    image: blind-apps
    init: true
    command: [node, /app/store.cjs]
    environment: { BUG: '${BUG:-}' }
    stop_grace_period: 2s
    volumes: ['.:/app:ro', '../common:/common:ro', 'data:/data']
volumes:
  data: {}
