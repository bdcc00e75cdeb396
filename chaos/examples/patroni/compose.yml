services:
  patroni:
    build:
      context: ..
      network: host
      args:
        # Patroni has no official image.
        BASE: ${AETHEL_BASE_IMAGE:-debian:bookworm-slim}
        PACKAGES: patroni python3-etcd postgresql
        TARGET: patroni
    init: true
    cap_drop: [ALL]
    environment:
      PREFIX: ${COMPOSE_PROJECT_NAME}-patroni
      REPLICAS: ${LAB_REPLICAS:-3}
      SYNCHRONOUS: ${SYNCHRONOUS:-false}
    # A dead DNS address, so that Docker does not ask other DNS servers for the name of a killed replica.
    dns: [127.0.0.1]
    dns_search: [.]
  etcd:
    extends: { file: ../etcd/compose.yml, service: etcd }
    environment: { REPLICAS: 1 }
