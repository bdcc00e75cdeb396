# A lattice on one machine:  docker compose up --scale node=5      (add --build after the sources have changed)
#
# The replicas find each other by the service's DNS name. Each keeps its state in its own slot of one shared volume.
# Each replica gets a free port on 127.0.0.1, which `docker compose ps` shows.
# `down`, `up`, scaling and new images keep the state; `down -v` deletes it (docs/how-to/run.md, "What keeps your
# data"). Compose names the project after this directory. Two checkouts whose directories have the same name need -p or
# COMPOSE_PROJECT_NAME. Add overlays with compose/enable.sh: a command with -f drops those that it does not name.
#
#   AETHEL_BASE_IMAGE   base image of the node (without a registry: aethel/base:26, see docs/how-to/offline.md)
#   AETHEL_TAG          tag of aethel/node (dev)
#   AETHEL_PORTS        ports on 127.0.0.1, at least one per replica, such as 8000-8019. Podman takes no range (0: any)
#   AETHEL_API_TOKEN    the bearer token that clients need for data; default: a random one, which this prints:
#                       docker compose exec node aethel token show
x-image: &image
  image: aethel/node:${AETHEL_TAG:-dev}
  # On Docker Hub, this name is not ours.
  pull_policy: never

x-hardened: &hardened
  user: '1000:1000'
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  init: true
  tmpfs: ['/tmp:size=16m,mode=1777']
  pids_limit: 128

services:
  # Creates the cluster key and the API token at the first start and keeps them in a volume, so no secret is committed
  # or prepared by hand. If AETHEL_API_TOKEN is set, that is the token from then on.
  # To change it, run: docker compose run --rm init key add (docs/how-to/secure.md, "Changing the cluster key")
  init:
    <<: [*image, *hardened]
    command: ['keygen', '--out', '/run/aethel/cluster.key', '--api-token', '/run/aethel/api.token']
    environment:
      AETHEL_API_TOKEN:
      AETHEL_CLUSTER_KEY_FILE: /run/aethel/cluster.key
    network_mode: none
    restart: 'no'
    volumes:
      - cluster-key:/run/aethel
    healthcheck:
      disable: true

  node:
    <<: [*image, *hardened]
    # Only one service may build the image: two builds of one tag collide in the containerd image store.
    build:
      context: .
      args:
        BASE_IMAGE: ${AETHEL_BASE_IMAGE:-node:26-bookworm-slim}
    depends_on:
      init:
        condition: service_completed_successfully
    environment:
      AETHEL_DISCOVERY_DNS: node
      AETHEL_STATE_SLOTS: /var/lib/aethel
      AETHEL_CLUSTER_KEY_FILE: /run/aethel/cluster.key
      # Reads and writes need the token, because other containers and other users of this machine reach the nodes too.
      AETHEL_API_TOKEN_FILE: /run/aethel/api.token
      AETHEL_API_READS: ${AETHEL_API_READS:-}
      AETHEL_LOG_LEVEL: ${AETHEL_LOG_LEVEL:-info}
      AETHEL_LOG_FORMAT: ${AETHEL_LOG_FORMAT:-pretty}
    ports:
      - '127.0.0.1:${AETHEL_PORTS:-0}:8000'
    volumes:
      # All replicas share this volume. Each locks a free slot in it; the kernel releases the lock when the replica
      # ends.
      - state:/var/lib/aethel
      - cluster-key:/run/aethel:ro
    restart: unless-stopped
    stop_grace_period: 10s
    mem_limit: 512m
    networks: [lattice]

networks:
  lattice:

volumes:
  cluster-key:
  state:
