# The image of each shipped target: Debian's packages of that system, and its start script.
ARG BASE=debian:bookworm-slim
FROM ${BASE}
USER root
ARG PACKAGES
RUN mkdir -p /usr/share/man/man1 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ${PACKAGES} \
 && rm -rf /var/lib/apt/lists/* && install -d -o 65534 -g 65534 -m 0700 /data
ARG TARGET
COPY members.sh ${TARGET}/start.sh /
USER 65534:65534
WORKDIR /data
CMD ["bash", "/start.sh"]
