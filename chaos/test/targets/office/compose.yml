# Its files would mislead a guess: the web server speaks TLS on a port that is usual for plain HTTP, nothing says that
# it needs the store, and nothing says that `warm` is a job.
x-app: &app
  image: ${AETHEL_BASE_IMAGE:-node:26-bookworm}
  init: true
  entrypoint: [node, /app.ts]
  volumes: ['./app.ts:/app.ts:ro']

services:
  store: { <<: *app, command: [store], ports: ['127.0.0.1::8000'] }
  web: { <<: *app, command: [web], environment: { PAGE: '${PAGE:-/}' } }
  warm: { <<: *app, command: [warm], profiles: [cache] }
