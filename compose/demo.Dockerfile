# The control room beside the nodes of docker compose (compose/demo.yml): the lab, the ledger and the page.
ARG BASE_IMAGE=node:26-bookworm-slim
FROM ${BASE_IMAGE}
WORKDIR /room
COPY package.json package-lock.json .npmrc ./
COPY chaos/package.json chaos/
COPY client/package.json client/
COPY demo/package.json demo/
COPY gate/package.json gate/
COPY ledger/package.json ledger/
COPY node/package.json node/
RUN --mount=type=cache,target=/root/.npm,sharing=locked npm ci --no-audit --no-fund
COPY tsconfig.json ./
COPY client client
COPY node node
COPY sim sim
COPY demo demo
COPY ledger ledger
COPY chaos chaos
COPY gate gate
# The page is built with the image: the container's own files are read-only.
RUN node --input-type=module -e "await (await import('/room/demo/build.ts')).buildPage()"
EXPOSE 7000
ENTRYPOINT ["node", "demo/server/main.ts", "--cluster", "compose", "--port", "7000"]
