services:
  redis:
    build:
      context: ..
      network: host
      args:
        OFFICIAL: redis:7.0.15-bookworm
        BASE: ${AETHEL_BASE_IMAGE:-}
        PACKAGES: redis-server redis-sentinel
        TARGET: redis
    init: true
    cap_drop: [ALL]
    environment:
      PREFIX: ${COMPOSE_PROJECT_NAME}-redis
      REPLICAS: ${LAB_REPLICAS:-3}
    # A dead DNS address, so that Docker does not ask other DNS servers for the name of a killed replica.
    dns: [127.0.0.1]
    dns_search: [.]
