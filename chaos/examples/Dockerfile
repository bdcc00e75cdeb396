# The image of each shipped target: one system, and its start script. BuildKit skips the stages that are not used.
#
#   OFFICIAL   the system's official image
#   PROGRAM    if that image has no shell: the path of the program in it
#   BASE       if set, the build installs Debian's PACKAGES on this image, and needs no official one
#
# This folder holds example targets for other systems, and the scenarios that they share. Start with etcd/ for a
# database, or with shop/ for an application with several services.
ARG OFFICIAL=scratch
ARG PROGRAM
ARG BASE
ARG IF_PROGRAM=${PROGRAM:+program}
ARG IF_BASE=${BASE:+packages}

FROM ${OFFICIAL} AS image

FROM image AS official
RUN install -d -o 65534 -g 65534 -m 0700 /data
ENTRYPOINT []

FROM debian:bookworm-slim AS program
RUN install -d -o 65534 -g 65534 -m 0700 /data
ARG PROGRAM
COPY --from=image ${PROGRAM} /usr/sbin/

FROM ${BASE:-scratch} AS packages
USER root
ARG PACKAGES
RUN mkdir -p /usr/share/man/man1 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends ${PACKAGES} \
 && rm -rf /var/lib/apt/lists/* && install -d -o 65534 -g 65534 -m 0700 /data

FROM ${IF_BASE:-${IF_PROGRAM:-official}}
ARG TARGET
COPY members.sh ${TARGET}/start.sh /
USER 65534:65534
WORKDIR /data
CMD ["bash", "/start.sh"]
