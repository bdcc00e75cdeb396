# The ledger (ledger/README.md) on five or more replicas. North has two, south the next two, and both the fifth.
#
#   docker compose -p aethel-ledger -f docker-compose.yml -f compose/ledger.yml up --build --scale node=5
#
# On 127.0.0.1, north's processes listen on 8100 and 8102, and south's at 8101 and 8103. This prints their token:
#
#   docker compose -p aethel-ledger exec north-1 cat /ledger/north/token
#
# Each site has a volume with its key and its archive, and a token of the nodes that writes only its own keys.
# If the north is lost for good, this takes it over on the other nodes, and starts its new process on port 8104:
#
#   docker compose -p aethel-ledger -f docker-compose.yml -f compose/ledger.yml up --detach north-3
#
# Without a registry: run scripts/bootstrap/base-image.sh, and set AETHEL_BASE_IMAGE=aethel/base:26.
x-ledger: &ledger
  image: aethel/ledger:${AETHEL_TAG:-dev}
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  init: true
  # Docker passes the user's proxy settings into containers, but the nodes are on the project's own network.
  environment:
    no_proxy: '*'
  networks: [lattice]

x-process: &process
  <<: *ledger
  depends_on:
    operator:
      condition: service_completed_successfully
  restart: unless-stopped
  mem_limit: 512m

x-north: &north
  <<: *process
  command: >-
    serve --dir /ledger/north --site north --host 0.0.0.0 --lattice-token-file /ledger/north/lattice.token
    --nodes http://${COMPOSE_PROJECT_NAME}-node-1:8000 http://${COMPOSE_PROJECT_NAME}-node-2:8000
    http://${COMPOSE_PROJECT_NAME}-node-5:8000
  volumes: ['north:/ledger/north']

x-south: &south
  <<: *process
  command: >-
    serve --dir /ledger/south --site south --host 0.0.0.0 --lattice-token-file /ledger/south/lattice.token
    --nodes http://${COMPOSE_PROJECT_NAME}-node-3:8000 http://${COMPOSE_PROJECT_NAME}-node-4:8000
    http://${COMPOSE_PROJECT_NAME}-node-5:8000
  volumes: ['south:/ledger/south']

# The services of a takeover run only when they are named. They have their own volumes, because the site's are lost.
x-takeover: &takeover
  <<: *ledger
  profiles: [takeover]
  # A takeover that was refused must not be retried until some later failure lets it pass.
  restart: 'no'

x-successor: &successor
  <<: *process
  profiles: [takeover]

services:
  # Makes the nodes' tokens at the first start.
  tokens:
    <<: *ledger
    image: aethel/node:${AETHEL_TAG:-dev}
    entrypoint: [sh, -ec]
    command:
      - >-
        umask 077; add() { [ -s /ledger/$$1/lattice.token ] || aethel token add "$$@" > /ledger/$$1/lattice.token; };
        add north read:ledger/ write:ledger/north/; add south read:ledger/ write:ledger/south/;
        add north-successor read:ledger/ write:ledger/north/; add south-successor read:ledger/ write:ledger/south/;
        add operator read:ledger/
    environment: &tokens
      AETHEL_API_TOKENS_FILE: /run/aethel/api.tokens
    depends_on:
      init:
        condition: service_completed_successfully
    healthcheck:
      disable: true
    restart: 'no'
    volumes:
      - cluster-key:/run/aethel
      - north:/ledger/north
      - south:/ledger/south
      - north-successor:/ledger/north-successor
      - south-successor:/ledger/south-successor
      - operator:/ledger/operator

  node:
    environment: *tokens
    depends_on:
      tokens:
        condition: service_completed_successfully

  # Writes the genesis at the first start. `docker compose run --rm operator COMMAND` gives orders and audits.
  operator:
    <<: *ledger
    build:
      context: .
      dockerfile: compose/ledger.Dockerfile
      args:
        BASE_IMAGE: ${AETHEL_BASE_IMAGE:-node:26-bookworm-slim}
    command: >-
      init --dir /ledger --lattice-token-file /ledger/operator/lattice.token
      --accounts ana=100000 bia=100000 caio=100000
      --sites
      north=http://${COMPOSE_PROJECT_NAME}-node-1:8000,http://${COMPOSE_PROJECT_NAME}-node-2:8000,http://${COMPOSE_PROJECT_NAME}-node-5:8000
      south=http://${COMPOSE_PROJECT_NAME}-node-3:8000,http://${COMPOSE_PROJECT_NAME}-node-4:8000,http://${COMPOSE_PROJECT_NAME}-node-5:8000
    depends_on:
      node:
        condition: service_started
    restart: 'no'
    volumes:
      - north:/ledger/north
      - south:/ledger/south
      - north-successor:/ledger/north-successor
      - south-successor:/ledger/south-successor
      - operator:/ledger/operator

  north-1:
    <<: *north
    ports: ['127.0.0.1:${LEDGER_NORTH_1_PORT:-8100}:8100']
  south-1:
    <<: *south
    ports: ['127.0.0.1:${LEDGER_SOUTH_1_PORT:-8101}:8100']
  north-2:
    <<: *north
    ports: ['127.0.0.1:${LEDGER_NORTH_2_PORT:-8102}:8100']
  south-2:
    <<: *south
    ports: ['127.0.0.1:${LEDGER_SOUTH_2_PORT:-8103}:8100']

  take-over-north:
    <<: *takeover
    command: >-
      take-over --yes --no-serve --dir /ledger/operator --site north --site-dir /ledger/north-successor
      --lattice-token-file /ledger/north-successor/lattice.token
      --other-sites http://south-1:8100 http://south-2:8100
      --nodes http://${COMPOSE_PROJECT_NAME}-node-3:8000 http://${COMPOSE_PROJECT_NAME}-node-4:8000
      http://${COMPOSE_PROJECT_NAME}-node-5:8000
    volumes: ['operator:/ledger/operator:ro', 'north-successor:/ledger/north-successor']
  north-3:
    <<: *successor
    command: >-
      serve --dir /ledger/north-successor --site north --host 0.0.0.0
      --lattice-token-file /ledger/north-successor/lattice.token
      --nodes http://${COMPOSE_PROJECT_NAME}-node-3:8000 http://${COMPOSE_PROJECT_NAME}-node-4:8000
      http://${COMPOSE_PROJECT_NAME}-node-5:8000
    depends_on:
      take-over-north:
        condition: service_completed_successfully
    volumes: ['north-successor:/ledger/north-successor']
    ports: ['127.0.0.1:${LEDGER_NORTH_3_PORT:-8104}:8100']

  take-over-south:
    <<: *takeover
    command: >-
      take-over --yes --no-serve --dir /ledger/operator --site south --site-dir /ledger/south-successor
      --lattice-token-file /ledger/south-successor/lattice.token
      --other-sites http://north-1:8100 http://north-2:8100
      --nodes http://${COMPOSE_PROJECT_NAME}-node-1:8000 http://${COMPOSE_PROJECT_NAME}-node-2:8000
      http://${COMPOSE_PROJECT_NAME}-node-5:8000
    volumes: ['operator:/ledger/operator:ro', 'south-successor:/ledger/south-successor']
  south-3:
    <<: *successor
    command: >-
      serve --dir /ledger/south-successor --site south --host 0.0.0.0
      --lattice-token-file /ledger/south-successor/lattice.token
      --nodes http://${COMPOSE_PROJECT_NAME}-node-1:8000 http://${COMPOSE_PROJECT_NAME}-node-2:8000
      http://${COMPOSE_PROJECT_NAME}-node-5:8000
    depends_on:
      take-over-south:
        condition: service_completed_successfully
    volumes: ['south-successor:/ledger/south-successor']
    ports: ['127.0.0.1:${LEDGER_SOUTH_3_PORT:-8105}:8100']

volumes:
  north:
  south:
  north-successor:
  south-successor:
  operator:
