services:
  app:
    image: blind-apps
    init: true
    command: [node, /app/app.cjs]
    environment: { BUG: '${BUG:-}' }
    stop_grace_period: 2s
    volumes: ['.:/app:ro', '../common:/common:ro']
    depends_on: [origin]
  origin:
    image: blind-apps
    init: true
    command: [node, /app/origin.cjs]
    environment: { BUG: '${BUG:-}' }
    stop_grace_period: 2s
    volumes: ['.:/app:ro', '../common:/common:ro']
