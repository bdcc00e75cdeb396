services:
  nats:
    build:
      context: ..
      network: host
      args:
        OFFICIAL: nats:2.9.10
        PROGRAM: /nats-server
        BASE: ${AETHEL_BASE_IMAGE:-}
        PACKAGES: nats-server
        TARGET: nats
    init: true
    cap_drop: [ALL]
    environment:
      PREFIX: ${COMPOSE_PROJECT_NAME}-nats
      REPLICAS: ${LAB_REPLICAS:-3}
    # A dead DNS address, so that Docker does not ask other DNS servers for the name of a killed replica.
    dns: [127.0.0.1]
    dns_search: [.]
