services:
  app:
    image: blind-apps
    init: true
    command: [node, /app/app.cjs]
    environment: { BUG: '${BUG:-}' }
    stop_grace_period: 2s
    volumes: ['.:/app:ro', '../common:/common:ro']
    depends_on: [redis]
  redis:
    image: blind-apps
    init: true
    command: [redis-server, --save, '', --protected-mode, 'no', --dir, /tmp]
    environment: { BUG: '${BUG:-}' }
    stop_grace_period: 2s
