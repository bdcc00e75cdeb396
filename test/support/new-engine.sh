#!/usr/bin/env bash
# Runs a command beside a new container engine, which has an empty build cache.
#
#   [ENGINE_KIND=KIND] new-engine.sh COMMAND...        needs root, dockerd and slirp4netns
#
# KIND names a file in engines/. The default, `native`, is Docker with the containerd image store. The command runs as
# root, and its `docker` reaches the engine directly. `as-user COMMAND...` runs a command as a user of that kind of
# engine would: for example without root, in another network, or in a container.
#
# Both get their own network, processes and /run. So the engine has the usual socket and free ports, and cannot touch
# the bridge or the iptables of the machine's engine. Builds reach package registries through slirp4netns. If the
# machine's engine has aethel/base:26, that image stands in for the base images of Docker Hub. Nothing is left behind.
set -euo pipefail

if [[ $$ != 1 ]]; then
  directory=$(mktemp -d /var/tmp/aethel-engine.XXXXXX)
  chmod 755 "$directory"
  clean_up() {
    jobs -p | xargs --no-run-if-empty kill -KILL 2>/dev/null || true
    wait 2>/dev/null
    # The lock is free once the kernel has ended the engine.
    flock --wait 30 "$directory" rm -rf --one-file-system "$directory"
    find /sys/fs/cgroup -depth -type d -path "*/${directory##*/}*" -delete 2>/dev/null || true
  }
  trap clean_up EXIT
  if docker image inspect aethel/base:26 >/dev/null 2>&1; then docker save aethel/base:26 >"$directory/base.tar"; fi
  mkfifo "$directory/unshared"
  unshare --net --mount --propagation private --pid --fork --kill-child --mount-proc bash "$0" "$directory" "$@" <&0 &
  machine=$!
  read -r -t 30 <>"$directory/unshared"
  slirp4netns --configure --mtu 65520 --disable-host-loopback "$machine" tap0 >"$directory/slirp.log" 2>&1 &
  wait "$machine"
  exit
fi

directory=$1
shift
echo >"$directory/unshared"
unset DOCKER_HOST DOCKER_CONTEXT

# Copies of the host's mounts would keep its containers' networks and layers alive after they end.
findmnt --list --noheadings --output TARGET | grep -E '^/(run|var/lib)/(docker|containerd|netns)' |
  sort --reverse | xargs --no-run-if-empty --max-args 1 umount --lazy 2>/dev/null || true
resolver=$(readlink --canonicalize-missing /etc/resolv.conf)
mount -t tmpfs -o mode=755 tmpfs /run
[[ $resolver != /run/* ]] || install -D /dev/null "$resolver"
echo 'nameserver 10.0.2.3' >/run/slirp-resolver
mount --bind /run/slirp-resolver "$resolver"
# /sys/class/net shows the network of whoever mounted it.
mkdir /run/cgroup
mount --rbind /sys/fs/cgroup /run/cgroup
umount --lazy /sys
mount -t sysfs sysfs /sys
mount --move /run/cgroup /sys/fs/cgroup

mkdir /run/bin
PATH=/run/bin:$PATH
engines=$(dirname "$(readlink -f "$0")")/engines

# wait_until CONDITION: ends this script with the logs if the shell condition does not become true.
wait_until() {
  timeout 120 sh -c "until $1; do sleep 0.2; done" >/dev/null 2>&1 && return
  tail "$directory"/*.log >&2
  exit 3
}

# define_as_user WORDS...: creates the command `as-user`, which runs its arguments behind these words.
define_as_user() {
  printf '#!/usr/bin/env bash\nexec %s "$@"\n' "${*@Q}" >/run/bin/as-user
  chmod 755 /run/bin/as-user
}

wait_until 'ip link show tap0'
# shellcheck source=/dev/null
source "$engines/${ENGINE_KIND:-native}.sh"
wait_until 'docker version'
if [[ -f $directory/base.tar ]]; then
  docker load --quiet --input "$directory/base.tar" >/dev/null
  for name in node:26-bookworm-slim debian:bookworm-slim; do docker tag aethel/base:26 "$name"; done
  docker rmi aethel/base:26 >/dev/null
fi
if declare -F start_client >/dev/null; then start_client; fi
# The shell stays process 1, to collect orphans. A background job would ignore Ctrl-C.
env --default-signal "$@" <&0 &
wait $!
