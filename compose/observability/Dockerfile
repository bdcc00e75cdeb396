# Prometheus and Alertmanager from Debian's packages, so that no registry is needed. The official images take the same
# configuration.
ARG BASE=debian:bookworm-slim
FROM ${BASE}
USER root
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends prometheus prometheus-alertmanager \
 && rm -rf /var/lib/apt/lists/* /var/log/apt /var/log/dpkg.log \
 && mkdir -p /data && chown nobody /data
COPY alerts.yml prometheus.yml prometheus-tls.yml alertmanager.yml /etc/aethel/
USER nobody
