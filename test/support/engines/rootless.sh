# shellcheck shell=bash disable=SC2154
# Rootless Docker. It needs Debian's rootlesskit and uidmap. ../new-engine.sh sources this file.

# shellcheck source=/dev/null
source "$engines/unprivileged-user.sh"

export DOCKER_HOST=unix://$XDG_RUNTIME_DIR/docker.sock
# The default network of rootlesskit is the one that this machine has from slirp4netns.
DOCKERD_ROOTLESS_ROOTLESSKIT_FLAGS=--cidr=10.0.9.0/24 flock "$directory" in-cgroup "${become_user[@]}" \
  /usr/share/docker.io/contrib/dockerd-rootless.sh --data-root "$directory/data" >"$directory/dockerd.log" 2>&1 &
