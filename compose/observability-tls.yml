# Lets the Prometheus of observability.yml scrape nodes that have tokens and TLS (docs/how-to/monitor.md, "Alerts"):
#
#   compose/enable.sh tokens tls observability observability-tls
#
# Each `up` gives Prometheus a new token and a new client certificate, in a volume that holds no secret of the nodes.
services:
  prometheus-credentials:
    extends: { file: docker-compose.yml, service: init }
    entrypoint: [sh, -ec]
    command:
      - |
        cat /cluster/ca.pem > /run/aethel/ca.pem
        aethel tls client prometheus --authority /var/lib/aethel > /run/aethel/client.pem
        aethel token revoke prometheus 2> /dev/null || true
        aethel token add prometheus read > /run/aethel/token
    environment:
      AETHEL_API_TOKENS_FILE: /cluster/api.tokens
    depends_on:
      tls:
        condition: service_completed_successfully
    volumes:
      - tls-authority:/var/lib/aethel:ro
      - cluster-key:/cluster
      # A new volume is writable for the node's user only at this path.
      - prometheus-credentials:/run/aethel

  prometheus:
    depends_on:
      prometheus-credentials:
        condition: service_completed_successfully
    command:
      - prometheus
      - --config.file=/etc/aethel/prometheus-tls.yml
      - --storage.tsdb.path=/data
      - --storage.tsdb.retention.time=15d
    volumes: ['prometheus-credentials:/run/credentials:ro']

volumes:
  prometheus-credentials:
