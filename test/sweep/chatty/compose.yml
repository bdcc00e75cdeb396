# A sound service that logs 100 MB a minute, and the backend that it calls.
x-service: &service
  image: aethel/faults:1
  pull_policy: never
  init: true
  volumes: ['./:/code:ro']
  environment: { LOG_MB_PER_MINUTE: '${LOG_MB_PER_MINUTE:-100}' }
services:
  app: { <<: *service, entrypoint: [node, /code/app.cjs], depends_on: [backend] }
  backend:
    <<: *service
    entrypoint: [node, -e, "require('node:http').createServer((_, response) => response.end()).listen(5000)"]
