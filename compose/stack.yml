# A lattice on several machines, with Docker Swarm. docs/how-to/swarm.md has the steps.
#
#   AETHEL_IMAGE=registry.example/aethel/node:VERSION docker stack deploy -c compose/stack.yml aethel
#
# `docker stack deploy` reads no `.env` and remembers nothing, so give it the same variables every time:
#
#   AETHEL_IMAGE                  the node's image, which every machine must have or be able to pull
#   AETHEL_REPLICAS               how many nodes run (3); best: machines × AETHEL_REPLICAS_PER_MACHINE
#   AETHEL_REPLICAS_PER_MACHINE   at most so many on one machine (1); more than 1 needs AETHEL_PUBLISHED_PORT=0
#   AETHEL_PUBLISHED_PORT         the API's port on each machine (8000); 0: any free port
#   AETHEL_ZONE_LETTERS           a node's zone is its machine's name, or so many letters of it: 3 for lis-1, lis-2
#   AETHEL_KEY_SECRET             name of the secret with the cluster key (aethel-cluster-key)
#   AETHEL_TOKEN_SECRET           name of the secret with the API token (aethel-api-token)
#   AETHEL_TLS_SECRET             name of the secret with the API's certificate and key, in one PEM file (aethel-tls)
#   AETHEL_MEMORY                 limit of each node (512M)
#   AETHEL_API_READS, AETHEL_LOG_LEVEL   passed on to the nodes (token, info)
#
# Other settings of the nodes go into a second file, which every deploy names with another -c.
services:
  node:
    image: ${AETHEL_IMAGE:?name the image of the node}
    user: '1000:1000'
    read_only: true
    cap_drop: [ALL]
    init: true
    environment:
      AETHEL_NODE_NAME: '{{.Node.Hostname}}-{{.Task.Slot}}'
      # Swarm tells a task the name of its machine, but not the machine's labels.
      AETHEL_ZONE: '{{printf "%.${AETHEL_ZONE_LETTERS:-63}s" .Node.Hostname}}'
      AETHEL_DISCOVERY_DNS: tasks.node
      AETHEL_STATE_SLOTS: /var/lib/aethel
      AETHEL_CLUSTER_KEY_FILE: /run/secrets/cluster.key
      AETHEL_API_TOKEN_FILE: /run/secrets/api.token
      # Swarm publishes a port on all addresses of a machine, so clients use TLS, and even the status needs the token.
      AETHEL_TLS_CERT_FILE: /run/secrets/node.pem
      AETHEL_TLS_KEY_FILE: /run/secrets/node.pem
      AETHEL_API_READS: ${AETHEL_API_READS:-token}
      AETHEL_LOG_LEVEL: ${AETHEL_LOG_LEVEL:-info}
    secrets:
      - { source: cluster-key, target: cluster.key, uid: '1000', gid: '1000', mode: 0400 }
      - { source: api-token, target: api.token, uid: '1000', gid: '1000', mode: 0400 }
      - { source: tls, target: node.pem, uid: '1000', gid: '1000', mode: 0400 }
    volumes:
      # Each machine has its own volume of this name. A task takes a free slot in it, whatever number Swarm gave it.
      - { type: volume, source: state, target: /var/lib/aethel }
      - { type: tmpfs, target: /tmp, tmpfs: { size: 16777216 } }
    networks: [lattice]
    ports:
      # Not through the routing mesh: a client chooses its node, and so reads what it has written.
      - target: 8000
        published: ${AETHEL_PUBLISHED_PORT:-8000}
        mode: host
    stop_grace_period: 10s
    # Swarm has one check for three purposes: an update waits for it, DNS lists only tasks that pass it, and a task that
    # fails it is replaced. So a node must be ready once, unless DNS lists nobody whom it could reach. From then on it
    # only has to respond, because a restart does not help a node that is cut off. Docker responds at once if it
    # lists a task, and else queries the machine's resolver. So a look-up that takes too long also means nobody.
    healthcheck:
      test:
        - CMD
        - bash
        - -c
        - |
          answers() {
            exec 3<>/dev/tcp/127.0.0.1/8000 && printf 'GET %s HTTP/1.0\r\n\r\n' "$$1" >&3 &&
              read -r line <&3 && [[ $$line =~ \ ($$2)\  ]]
          }
          answers /problems/starting 200 || exit 1
          [[ -e /tmp/joined ]] && exit 0
          answers /ready 200 || ! timeout 2 getent ahostsv4 "$$AETHEL_DISCOVERY_DNS" || exit 1
          : > /tmp/joined
      interval: 5s
      # Patient, because replacing a node that is only overloaded adds to the load.
      timeout: 20s
      retries: 6
      # Time to load a large store, or to heal a damaged one.
      start_period: 10m
    logging:
      driver: local
    deploy:
      replicas: ${AETHEL_REPLICAS:-3}
      endpoint_mode: dnsrr
      placement:
        # If the machines have this label, Swarm spreads the nodes over the sites first.
        preferences: [{ spread: node.labels.aethel.site }]
        # When all machines are full, Swarm cannot replace the nodes of a lost machine by new, empty members. Their
        # tasks wait for the machine, and find their state there.
        max_replicas_per_node: ${AETHEL_REPLICAS_PER_MACHINE:-1}
      # One node at a time. The old task stops first, so that the new one can take its slot.
      update_config: { parallelism: 1, order: stop-first, delay: 5s, monitor: 15s, failure_action: rollback }
      rollback_config: { parallelism: 1, order: stop-first, delay: 5s, monitor: 15s }
      restart_policy: { condition: any, delay: 2s }
      resources:
        limits: { memory: '${AETHEL_MEMORY:-512M}', pids: 128 }
        reservations: { memory: 128M }

networks:
  lattice:
    driver: overlay
    attachable: true
    # IPsec between the machines. Members encrypt their own traffic anyway; this protects clients on this network.
    driver_opts: { encrypted: 'true' }

volumes:
  state:

secrets:
  cluster-key:
    external: true
    name: ${AETHEL_KEY_SECRET:-aethel-cluster-key}
  api-token:
    external: true
    name: ${AETHEL_TOKEN_SECRET:-aethel-api-token}
  tls:
    external: true
    name: ${AETHEL_TLS_SECRET:-aethel-tls}
