# shellcheck shell=bash disable=SC2154
# The user works in a dev container that has the engine's socket. The clone is at /workspace, a path that the engine
# does not have, and the ports that the engine publishes are not on the container's loopback. ../new-engine.sh sources
# this file.

# shellcheck source=/dev/null
source "$engines/native.sh"

start_client() {
  docker run --detach --init --name dev-container --workdir /workspace \
    --volume "$PWD:/workspace" \
    --volume /run/docker.sock:/var/run/docker.sock \
    --volume "$(command -v docker):/usr/local/bin/docker:ro" \
    --volume /usr/libexec/docker/cli-plugins:/usr/libexec/docker/cli-plugins:ro \
    node:26-bookworm-slim sleep infinity >/dev/null
  define_as_user docker exec dev-container
}
