# The side container of the network faults: it joins a node's network namespace, alone has NET_ADMIN there, and loads
# nftables rules. The node image itself has neither the tools nor the privilege. It also holds Node, for the proxy of
# links; strace, for faults of system calls; tcpdump, for the test that listens to a cluster; the library that makes a
# clock wrong, which a volume lends to the nodes; and the tools of the disk helper. The lab builds it again when this
# file changes.
#
#   with a registry     cd chaos/backends/docker && docker build -t aethel/faults:1 -f faults.Dockerfile .
#   without one         scripts/bootstrap/base-image.sh (the same build, on the base image it made)
ARG BASE=node:26-bookworm-slim
FROM ${BASE}
USER root
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
    nftables iproute2 libfaketime tcpdump e2fsprogs strace \
 && rm -rf /var/lib/apt/lists/* /var/log/apt /var/log/dpkg.log \
 && node --version && nft --version && ip -V && tcpdump --version && ls /usr/lib/*/faketime/libfaketimeMT.so.1
# It waits to be told what to do (docker exec … nft -f -). With `init: true` it ends at once when it is stopped.
ENTRYPOINT []
CMD ["sleep", "infinity"]
