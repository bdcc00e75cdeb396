# The servers against which ./drivers.system.ts runs real drivers. They accept any client on the published ports.
ARG BASE=node:26-bookworm-slim
FROM ${BASE}
USER root
RUN mkdir -p /usr/share/man/man1 && echo force-unsafe-io >/etc/dpkg/dpkg.cfg.d/fast && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends postgresql mariadb-server redis-server \
 && rm -rf /var/lib/apt/lists/*
COPY start.sh /
EXPOSE 3306 5432 6379
CMD ["bash", "/start.sh"]
