services:
  zookeeper:
    build:
      context: ..
      network: host
      args:
        OFFICIAL: zookeeper:3.8.0
        BASE: ${AETHEL_BASE_IMAGE:-}
        PACKAGES: zookeeper default-jre-headless
        TARGET: zookeeper
    init: true
    cap_drop: [ALL]
    environment:
      PREFIX: ${COMPOSE_PROJECT_NAME}-zookeeper
      REPLICAS: ${LAB_REPLICAS:-3}
    # A dead DNS address, so that Docker does not ask other DNS servers for the name of a killed replica.
    dns: [127.0.0.1]
    dns_search: [.]
