# The control room on containers:
#
#   docker compose -p aethel-demo -f docker-compose.yml -f compose/demo.yml up --build --scale node=5
#
# Then open http://127.0.0.1:7000.
# Without a registry: run scripts/bootstrap/base-image.sh, and set AETHEL_BASE_IMAGE=aethel/base:26.
#
# The control service holds the Docker engine's socket, which is as good as root on this machine. It kills and freezes
# the nodes' containers and puts a side container with NET_ADMIN beside each. Use it for demonstrations on your own
# machine.
services:
  node:
    # A killed node stays dead until somebody starts it.
    restart: 'no'

  control:
    image: aethel/control:${AETHEL_TAG:-dev}
    build:
      context: .
      dockerfile: compose/demo.Dockerfile
      args:
        BASE_IMAGE: ${AETHEL_BASE_IMAGE:-node:26-bookworm-slim}
    pull_policy: build
    depends_on:
      node:
        condition: service_started
      faults:
        condition: service_completed_successfully
    environment:
      # Compose sets it, wherever the project's name came from.
      COMPOSE_PROJECT_NAME:
      LANG: ${LANG:-C.UTF-8}
    ports:
      - '127.0.0.1:7000:7000'
    volumes:
      - /var/run/docker.sock:/var/run/docker.sock
    init: true
    read_only: true
    cap_drop: [ALL]
    security_opt: ['no-new-privileges:true']
    tmpfs: ['/tmp:size=64m,mode=1777']
    stop_grace_period: 30s
    networks: [lattice]

  # Builds the image of the side containers, then exits.
  faults:
    image: aethel/faults:1
    build:
      context: chaos/backends/docker
      dockerfile: faults.Dockerfile
      args:
        BASE: ${AETHEL_BASE_IMAGE:-node:26-bookworm-slim}
    pull_policy: never
    command: ['true']
    network_mode: none
    restart: 'no'
