# The example gateway (README.md) in front of a small ledger: one site, with one process and three nodes.
# This file adds to docker-compose.yml, so its paths are relative to the root of the repository.
#
#   GATEWAY_VERSION   original, which has the bug, or corrected (original)
#   LEDGER_TOKEN      the token of the ledger's API, with at least 16 characters
x-service: &service
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  init: true
  networks: [lattice]

x-ledger: &ledger
  <<: *service
  image: aethel/ledger:${AETHEL_TAG:-dev}
  # The volume cluster-key has the token of the nodes' API.
  volumes: ['ledger:/ledger', 'cluster-key:/run/aethel:ro']

services:
  gateway:
    <<: *service
    build:
      context: ledger/gateway/app
      args:
        BASE_IMAGE: ${AETHEL_BASE_IMAGE:-node:26-bookworm-slim}
    command: node ${GATEWAY_VERSION:-original}.ts
    environment:
      LEDGER_URL: http://ledger:8100
      LEDGER_SITE: north
      LEDGER_TOKEN: ${LEDGER_TOKEN:?}
    depends_on: [ledger]
    restart: unless-stopped
    ports: ['127.0.0.1:8080:8080']
    volumes: ['gateway:/data']

  ledger:
    <<: *ledger
    command: >-
      serve --dir /ledger/north --site north --host 0.0.0.0 --lattice-token-file /run/aethel/api.token
      --nodes http://${COMPOSE_PROJECT_NAME}-node-1:8000 http://${COMPOSE_PROJECT_NAME}-node-2:8000
      http://${COMPOSE_PROJECT_NAME}-node-3:8000
    # Docker passes the user's proxy settings into containers, but the nodes are on the project's own network.
    environment:
      no_proxy: '*'
    depends_on:
      genesis:
        condition: service_completed_successfully
    restart: unless-stopped

  # Creates the ledger at the first start, with R$ 10 million for Ana, and gives it the token that the gateway has.
  genesis:
    <<: *ledger
    build:
      context: .
      dockerfile: compose/ledger.Dockerfile
      args:
        BASE_IMAGE: ${AETHEL_BASE_IMAGE:-node:26-bookworm-slim}
    entrypoint: [sh, -ec]
    command:
      - >-
        node=http://${COMPOSE_PROJECT_NAME}-node;
        node ledger/main.ts init --dir /ledger --lattice-token-file /run/aethel/api.token
        --accounts ana=1000000000 bia=0 --sites north=$$node-1:8000,$$node-2:8000,$$node-3:8000;
        echo "$$LEDGER_TOKEN" > /ledger/north/token
    environment:
      no_proxy: '*'
      LEDGER_TOKEN: ${LEDGER_TOKEN:?}
    depends_on: [node]
    restart: 'no'

  node:
    deploy:
      replicas: 3

volumes:
  gateway:
  ledger:
