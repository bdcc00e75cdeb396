# TLS for the API of compose/stack.yml (docs/how-to/swarm.md):
#
#   docker stack deploy -c compose/stack.yml -c compose/stack-tls.yml aethel
#
#   AETHEL_TLS_SECRET   name of the secret with the certificate and its key, in one PEM file (aethel-tls)
services:
  node:
    environment:
      AETHEL_TLS_CERT_FILE: /run/secrets/node.pem
      AETHEL_TLS_KEY_FILE: /run/secrets/node.pem
    secrets:
      - { source: tls, target: node.pem, uid: '1000', gid: '1000', mode: 0400 }

secrets:
  tls:
    external: true
    name: ${AETHEL_TLS_SECRET:-aethel-tls}
