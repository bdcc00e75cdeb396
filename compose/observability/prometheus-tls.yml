# As prometheus.yml, for nodes with tokens and TLS. compose/observability-tls.yml creates the credentials.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files: [/etc/aethel/alerts.yml]

alerting:
  alertmanagers:
    - static_configs:
        - targets: ['alertmanager:9093']

scrape_configs:
  - job_name: aethel
    dns_sd_configs:
      - names: [node]
        type: A
        port: 8000
        refresh_interval: 5s
    scheme: https
    authorization:
      credentials_file: /run/credentials/token
    tls_config:
      server_name: node
      ca_file: /run/credentials/ca.pem
      cert_file: /run/credentials/client.pem
      key_file: /run/credentials/client.pem
