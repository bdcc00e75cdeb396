services:
  web:
    image: ${AETHEL_BASE_IMAGE:-node:26-bookworm-slim}
    init: true
    entrypoint: [node, /app.mts]
    volumes: ['./app.ts:/app.mts:ro']
    environment: { DEFECT: '${DEFECT:-none}' }
