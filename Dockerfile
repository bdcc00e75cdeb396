# One node. The first stage builds the bundle. The image holds Node, the bundle with its native packages, and V8's
# compile cache of it; no build tools.
#
#   with a registry     docker build -t aethel/node:dev .
#   without one         scripts/bootstrap/base-image.sh
#                       docker build --build-arg BASE_IMAGE=aethel/base:26 -t aethel/node:dev .
#
# Behind a proxy that intercepts TLS, where the base image does not trust it, add: --secret id=ca,src=/path/to/ca.pem
ARG BASE_IMAGE=node:26-bookworm-slim

FROM ${BASE_IMAGE} AS build
WORKDIR /build
# The packages are fetched again only when the lock file changes.
COPY package.json package-lock.json .npmrc ./
COPY node/package.json node/
RUN --mount=type=cache,target=/root/.npm,sharing=locked \
    --mount=type=secret,id=ca \
    if [ -s /run/secrets/ca ]; then export NODE_EXTRA_CA_CERTS=/run/secrets/ca; fi; \
    npm ci --workspace node --no-audit --no-fund
COPY scripts/build.ts scripts/licences.ts scripts/
COPY scripts/licences scripts/licences
COPY client/server-sent-events.ts client/text-blocks.ts client/
COPY node node
RUN node scripts/build.ts

FROM ${BASE_IMAGE} AS bare
# A new volume takes the owner of the directory it is mounted on, so these directories belong to the unprivileged user.
# There is no VOLUME instruction: without a named volume Docker would create an anonymous one, and nobody finds the
# state in it once the container is gone.
RUN install -d -o 1000 -g 1000 -m 0750 /var/lib/aethel && install -d -o 1000 -g 1000 -m 0755 /run/aethel
COPY --from=build /build/dist /app
RUN ln -s /app/aethel-node.mjs /usr/local/bin/aethel
WORKDIR /app
# --max-semi-space-size: V8's young generation would grow to 64 MB while many records load, and keep that size.
#   Reads and writes are as fast with 4 MB.
# --disable-sigusr1: SIGUSR1 opens no debugger, not even before the node has installed its own handler.
ENV NODE_OPTIONS="--max-semi-space-size=4 --disable-sigusr1"
ENV NODE_ENV=production \
    AETHEL_STATE_DIR=/var/lib/aethel \
    AETHEL_HTTP_HOST=0.0.0.0 \
    AETHEL_HTTP_PORT=8000 \
    AETHEL_P2P_LISTEN=/ip4/0.0.0.0/tcp/9000 \
    AETHEL_LOG_FORMAT=json
EXPOSE 8000 9000
USER 1000:1000
STOPSIGNAL SIGTERM
# This page needs no token, and returns 200 once the node has started. A check costs 20 ms of a core. Most of that is
# the engine starting a process in the container, so checks are rare.
HEALTHCHECK --interval=30s --timeout=3s --start-period=20s --retries=3 \
  CMD ["bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/$AETHEL_HTTP_PORT \
    && printf 'GET /problems/starting HTTP/1.0\\r\\n\\r\\n' >&3 \
    && read -r line <&3 && [[ $line =~ ' 200 ' ]]"]
# --min-semi-space-size: V8's young generation starts at 1 MB, and is then collected five times as often while a node
#   starts and links. For each of twenty nodes on two cores that cost 5.3 s of processor time instead of 1.0.
#   NODE_OPTIONS does not accept this option.
ENTRYPOINT ["node", "--min-semi-space-size=4", "/app/aethel-node.mjs"]

# Starts a node once and keeps V8's compile cache: compiling takes a third of a start. The cache is valid for this user,
# path and version of V8 only; a node that cannot use it compiles as usual.
FROM bare AS started
RUN export NODE_COMPILE_CACHE=/tmp/compiled AETHEL_STATE_DIR=/tmp/state; \
    export AETHEL_HTTP_HOST=127.0.0.1 AETHEL_P2P_LISTEN=/ip4/127.0.0.1/tcp/0; \
    node aethel-node.mjs keygen --out /tmp/cluster.key && export AETHEL_CLUSTER_KEY_FILE=/tmp/cluster.key; \
    files_of_keygen=$(find /tmp/compiled -type f | wc -l); \
    node aethel-node.mjs > /tmp/log & \
    for i in $(seq 300); do if grep -q 'LATTICE READY' /tmp/log; then break; fi; sleep 0.1; done; \
    kill "$!" && wait "$!" && chmod -R a+rX /tmp/compiled \
    && test "$(find /tmp/compiled -type f | wc -l)" -gt "$files_of_keygen"

FROM bare AS node
# `npm run release` sets these.
ARG AETHEL_REVISION=unknown
ARG AETHEL_VERSION=dev
ARG BASE_IMAGE
LABEL org.opencontainers.image.title="Aethel Lattice node" \
      org.opencontainers.image.description="A replicated, Merkle-rooted state that is kept in sync by P2P and by HTTP" \
      org.opencontainers.image.licenses="see /app/NOTICE" \
      org.opencontainers.image.base.name="${BASE_IMAGE}" \
      org.opencontainers.image.version="${AETHEL_VERSION}" \
      org.opencontainers.image.revision="${AETHEL_REVISION}"
COPY --from=started --chown=0:0 /tmp/compiled /app/compiled
ENV NODE_COMPILE_CACHE=/app/compiled
