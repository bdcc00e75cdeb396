# The example gateway (../README.md). Node runs its TypeScript as it is, and it needs no package.
ARG BASE_IMAGE=node:26-bookworm-slim
FROM ${BASE_IMAGE}
# A new volume takes the owner of the directory it is mounted on.
RUN install -d -o 1000 -g 1000 -m 0750 /data
WORKDIR /app
RUN echo '{"type": "module"}' > package.json
COPY *.ts ./
USER 1000:1000
