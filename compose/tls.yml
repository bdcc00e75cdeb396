# TLS for the API, with a private authority (docs/how-to/secure.md, "TLS"):
#
#   compose/enable.sh tls && docker compose up -d --wait --scale node=5
#   docker compose exec -T node cat /run/aethel/ca.pem > ca.pem
#
# Each `up` gives the nodes a new certificate for a year. The authority stays, in a volume that no node mounts.
services:
  tls:
    extends: { file: docker-compose.yml, service: init }
    command: ['tls', 'init', 'node', '--authority', '/var/lib/aethel', '--out', '/run/aethel']
    depends_on:
      init:
        condition: service_completed_successfully
    volumes:
      - tls-authority:/var/lib/aethel

  node:
    depends_on:
      tls:
        condition: service_completed_successfully
    environment:
      AETHEL_TLS_CERT_FILE: /run/aethel/node.pem
      AETHEL_TLS_KEY_FILE: /run/aethel/node.pem

volumes:
  tls-authority:
