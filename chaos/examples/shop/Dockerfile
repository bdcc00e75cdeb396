# The shop's two images. `servers` has nginx, PostgreSQL and Redis from Debian, so that it needs no registry.
ARG BASE=node:26-bookworm-slim

FROM ${BASE} AS servers
USER root
RUN mkdir -p /usr/share/man/man1 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends postgresql redis-server nginx-light \
 && rm -rf /var/lib/apt/lists/* && install -d -o postgres /data
ENV PATH=/usr/lib/postgresql/15/bin:$PATH
ENTRYPOINT []

FROM ${BASE} AS app
USER root
WORKDIR /app
RUN npm install --no-audit --no-fund --omit=optional bullmq@6.9.0 express@5.3.0 ioredis@6.2.0 pg@8.23.1
COPY app/*.cjs ./
ENTRYPOINT []
