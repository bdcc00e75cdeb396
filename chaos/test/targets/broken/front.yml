x-program: &program
  image: ${AETHEL_BASE_IMAGE:-node:26-bookworm-slim}
  init: true
  entrypoint: [node, /program.mts]

services:
  store:
    <<: *program
    volumes: ['./app.ts:/program.mts:ro']
    healthcheck:
      test: [CMD, test, '${DEFECT:-none}', '!=', store-never-healthy]
      interval: 1s
      retries: 2
      timeout: 10s
  web:
    <<: *program
    volumes: ['./front.ts:/program.mts:ro']
    environment: { DEFECT: '${DEFECT:-none}' }
    depends_on: { store: { condition: service_healthy } }
    restart: always
    # The engine will not check again during a run, so its own verdict is always old.
    healthcheck:
      test: test -e /tmp/connected -o $$DEFECT = needs-nobody
      interval: 10m
