# The ledger (ledger/README.md) on five or more replicas: north on the first two, south on the next two.
#
#   docker compose -p aethel-ledger -f docker-compose.yml -f compose/ledger.yml up --build --scale node=5
#
# The sites answer at 127.0.0.1:8100 and :8101 (LEDGER_NORTH_PORT, LEDGER_SOUTH_PORT). This prints their token:
#
#   docker compose -p aethel-ledger exec north cat /ledger/token
#
# Both sites share one volume with both keys. Sites that do not trust each other keep their keys apart.
# Without a registry: run scripts/bootstrap/base-image.sh, and set AETHEL_BASE_IMAGE=aethel/base:24.
x-ledger: &ledger
  image: aethel/ledger:${AETHEL_TAG:-dev}
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  init: true

x-site: &site
  <<: *ledger
  depends_on:
    genesis:
      condition: service_completed_successfully
    node:
      condition: service_started
  volumes:
    - ledger:/ledger:ro
    - cluster-key:/run/aethel:ro
  restart: unless-stopped
  mem_limit: 512m
  networks: [lattice]

services:
  # Issues the money at the first start, and changes nothing at later ones.
  genesis:
    <<: *ledger
    build:
      context: .
      dockerfile: compose/ledger.Dockerfile
      args:
        BASE_IMAGE: ${AETHEL_BASE_IMAGE:-node:24-bookworm-slim}
    command: init --dir /ledger --sites north south --accounts ana=100000 bia=100000 caio=100000
    network_mode: none
    restart: 'no'
    volumes:
      - ledger:/ledger

  north:
    <<: *site
    command: >-
      serve --dir /ledger --site north --host 0.0.0.0 --lattice-token-file /run/aethel/api.token
      --witness http://${COMPOSE_PROJECT_NAME}-node-1:8000 http://${COMPOSE_PROJECT_NAME}-node-2:8000
    ports:
      - '127.0.0.1:${LEDGER_NORTH_PORT:-8100}:8100'

  south:
    <<: *site
    command: >-
      serve --dir /ledger --site south --host 0.0.0.0 --lattice-token-file /run/aethel/api.token
      --witness http://${COMPOSE_PROJECT_NAME}-node-3:8000 http://${COMPOSE_PROJECT_NAME}-node-4:8000
    ports:
      - '127.0.0.1:${LEDGER_SOUTH_PORT:-8101}:8100'

volumes:
  ledger:
