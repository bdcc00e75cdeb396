# The node's image with the sources of the lab's guests, such as liars. Their packages are installed here, because those
# of the checkout may be built for another system.
ARG BASE_IMAGE=node:26-bookworm-slim
ARG NODE_IMAGE=scratch

FROM ${BASE_IMAGE} AS packages
WORKDIR /source
COPY --chmod=644 package.json package-lock.json .npmrc ./
COPY node/package.json node/
RUN --mount=type=cache,target=/root/.npm,sharing=locked \
    --mount=type=secret,id=ca \
    if [ -s /run/secrets/ca ]; then export NODE_EXTRA_CA_CERTS=/run/secrets/ca; fi; \
    npm ci --workspace node --omit=dev

FROM ${NODE_IMAGE}
COPY --from=packages /source /source
COPY --chmod=755 . /source
