# Two peers that gossip over UDP, and a web server in the network of one of them.
x-app: &app
  image: ${AETHEL_BASE_IMAGE:-node:26-bookworm-slim}
  init: true
  entrypoint: [node, /app.mjs]
  volumes: ['./app.mjs:/app.mjs:ro']
services:
  a: { <<: *app, command: [b] }
  b: { <<: *app, command: [a] }
  web: { <<: *app, network_mode: 'service:a' }
