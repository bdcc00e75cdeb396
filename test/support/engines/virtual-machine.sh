# shellcheck shell=bash disable=SC2154
# Docker as Docker Desktop and Colima present it. The user has another network, and reaches the engine only through a
# Docker context. The engine reports published ports late, and forwards them even later (virtual-machine.ts).
# Whoever connects to the usual socket instead creates the file /run/wrong-engine-used. ../new-engine.sh sources this.

# shellcheck source=/dev/null
source "$engines/native.sh"

start_client() {
  local program=$engines/virtual-machine.ts
  node "$program" guest "$directory" >"$directory/guest.log" 2>&1 &
  unshare --net --mount node "$program" host "$directory" >"$directory/host.log" 2>&1 &
  define_as_user nsenter --target $! --net --mount --wd="$PWD"
  wait_until "test -S $directory/api.sock -a -S $directory/decoy.sock"

  as-user ip link set lo up
  as-user mount --bind "$directory/decoy.sock" /run/docker.sock
  as-user docker context create vm --docker "host=unix://$directory/api.sock" >/dev/null 2>&1
  as-user docker context use vm >/dev/null 2>&1
  # The context is stored in the home directory, which the root shell shares. That shell reaches the engine directly.
  export DOCKER_HOST=unix:///run/docker.sock
  define_as_user env --unset DOCKER_HOST nsenter --target $! --net --mount --wd="$PWD"
}
