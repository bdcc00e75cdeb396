# The two images of the exam: a server from Debian, and an application with one library from npm.
ARG BASE=node:26-bookworm-slim

FROM ${BASE} AS server
USER root
ARG SERVER
RUN mkdir -p /usr/share/man/man1 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ${SERVER} \
 && rm -rf /var/lib/apt/lists/* && install -d -o node /data
COPY server.sh /
USER node
ENTRYPOINT []

FROM ${BASE} AS app
USER root
WORKDIR /app
ARG PACKAGE
RUN npm install --no-audit --no-fund --omit=optional --ignore-scripts ${PACKAGE}
COPY apps/ ./
ENTRYPOINT []
