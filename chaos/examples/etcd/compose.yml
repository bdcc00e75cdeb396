services:
  etcd:
    build:
      context: ..
      network: host
      args:
        OFFICIAL: gcr.io/etcd-development/etcd:v3.4.23
        PROGRAM: /usr/local/bin/etcd
        BASE: ${AETHEL_BASE_IMAGE:-}
        PACKAGES: etcd-server
        TARGET: etcd
    init: true
    cap_drop: [ALL]
    environment:
      PREFIX: ${COMPOSE_PROJECT_NAME}-etcd
      REPLICAS: ${LAB_REPLICAS:-3}
    # A dead DNS address, so that Docker does not ask other DNS servers for the name of a killed replica.
    dns: [127.0.0.1]
    dns_search: [.]
