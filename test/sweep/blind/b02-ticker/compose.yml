services:
  app:
    image: blind-apps
    init: true
    command: [node, /app/app.cjs]
    environment: { BUG: '${BUG:-}' }
    stop_grace_period: 2s
    volumes: ['.:/app:ro', '../common:/common:ro']
    depends_on: [hub]
  hub:
    image: blind-apps
    init: true
    command: [node, /app/hub.cjs]
    environment: { BUG: '${BUG:-}' }
    stop_grace_period: 2s
    volumes: ['.:/app:ro', '../common:/common:ro']
