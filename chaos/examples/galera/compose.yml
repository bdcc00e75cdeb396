services:
  galera:
    build:
      context: ..
      network: host
      args:
        OFFICIAL: mariadb:10.11
        BASE: ${AETHEL_BASE_IMAGE:-}
        PACKAGES: mariadb-server galera-4
        TARGET: galera
    init: true
    cap_drop: [ALL]
    # A node ends itself if its state transfer fails.
    restart: on-failure
    # Galera forms its cluster again after a crash of all nodes. After a clean stop of all, it needs an operator.
    stop_signal: SIGKILL
    environment:
      PREFIX: ${COMPOSE_PROJECT_NAME}-galera
      REPLICAS: ${LAB_REPLICAS:-3}
      FLUSH: ${FLUSH:-1}
    # A dead DNS address, so that Docker does not ask other DNS servers for the name of a killed replica.
    dns: [127.0.0.1]
    dns_search: [.]
