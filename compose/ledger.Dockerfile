# The ledger (compose/ledger.yml). Node runs its TypeScript as it is.
ARG BASE_IMAGE=node:26-bookworm-slim
FROM ${BASE_IMAGE}
WORKDIR /app
COPY package.json package-lock.json .npmrc ./
COPY ledger/package.json ledger/
RUN --mount=type=cache,target=/root/.npm,sharing=locked \
    npm ci --workspace ledger --omit=dev --omit=optional --ignore-scripts --no-audit --no-fund
COPY client client
# The ledger shares the node's handling of proxies, and therefore lists https-proxy-agent in its package.json.
COPY node node
COPY ledger ledger
# A new volume takes the owner of the directory it is mounted on.
RUN install -d -o 1000 -g 1000 -m 0750 /ledger /ledger/north /ledger/south /ledger/operator \
    /ledger/north-successor /ledger/south-successor
USER 1000:1000
ENTRYPOINT ["node", "ledger/main.ts"]
