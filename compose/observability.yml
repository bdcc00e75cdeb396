# Metrics and alerts beside the nodes:
#
#   compose/enable.sh observability && docker compose up -d --scale node=5
#
#   http://127.0.0.1:9090   Prometheus, with the alerts of compose/observability/alerts.yml
#   http://127.0.0.1:9093   Alertmanager: who is told what (compose/observability/alertmanager.yml)
#
# Without a registry: run scripts/bootstrap/base-image.sh, and set AETHEL_BASE_IMAGE=aethel/base:26.
# Grafana shows compose/observability/dashboard.json (docs/how-to/monitor.md, "Alerts").
x-watcher: &watcher
  image: aethel/watch:${AETHEL_TAG:-dev}
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  init: true
  networks: [lattice]

services:
  prometheus:
    <<: *watcher
    # Only one service may build the image, as in docker-compose.yml.
    build:
      context: compose/observability
      args:
        BASE: ${AETHEL_BASE_IMAGE:-debian:bookworm-slim}
    pull_policy: build
    command:
      - prometheus
      - --config.file=/etc/aethel/prometheus.yml
      - --storage.tsdb.path=/data
      - --storage.tsdb.retention.time=15d
    ports: ['127.0.0.1:9090:9090']
    volumes: ['metrics:/data']

  alertmanager:
    <<: *watcher
    command:
      - prometheus-alertmanager
      - --config.file=/etc/aethel/alertmanager.yml
      - --storage.path=/data
      - --cluster.listen-address=
    ports: ['127.0.0.1:9093:9093']
    tmpfs: ['/data:size=16m,mode=1777']

volumes:
  metrics:
