# For a machine without a container registry, after scripts/bootstrap/base-image.sh:
#
#   docker compose -f docker-compose.yml -f scripts/bootstrap/airgapped.yml up -d --build --scale node=5
#
# The same services on the local base image; nothing is pulled.
services:
  node:
    build:
      args:
        BASE_IMAGE: ${AETHEL_BASE_IMAGE:-aethel/base:24}
