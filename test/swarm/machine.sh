#!/usr/bin/env bash
# One machine of the Swarm test: a Docker engine with its own network, processes, host name, /run and data. So it
# has its own containerd and iptables, and shares nothing with an engine of the host.
#
#   machine.sh DIRECTORY NAME NUMBER CGROUP
#
# The caller's network must have the bridge `switch`; the machine is plugged into it as 10.213.0.NUMBER and has no route
# to anywhere else. Its socket is DIRECTORY/docker.sock. It runs until this process or its parent is killed. Then the
# kernel ends all its processes at once, and only DIRECTORY and the empty cgroups remain.
set -euo pipefail
directory=$1 name=$2 number=$3 cgroup=$4

if [[ $$ != 1 ]]; then
  exec 3</proc/self/ns/net
  exec setpriv --pdeathsig KILL \
    unshare --net --mount --propagation private --uts --ipc --pid --fork --kill-child --mount-proc bash "$0" "$@"
fi

hostname "$name"
ip link set lo up
ip link add eth0 address "02:00:00:00:00:0$number" type veth peer name "$name" netns /proc/self/fd/3
nsenter --net=/proc/self/fd/3 ip link set "$name" master switch up
exec 3<&-
ip address add "10.213.0.$number/24" dev eth0
ip link set eth0 up

# Copies of the host's mounts would keep its containers' networks and layers alive after they end.
findmnt --list --noheadings --output TARGET | { grep -E '^/(run|var/lib)/(docker|containerd|netns)' || true; } |
  sort --reverse | xargs --no-run-if-empty --max-args 1 umount --lazy
mount -t tmpfs tmpfs /run
# /sys/class/net shows the network of whoever mounted it.
mkdir /run/cgroup
mount --rbind /sys/fs/cgroup /run/cgroup
umount --lazy /sys
mount -t sysfs sysfs /sys
mount --move /run/cgroup /sys/fs/cgroup
# Where /etc/resolv.conf is a link into /run, as with systemd-resolved, its target is gone now.
resolver=$(readlink --canonicalize-missing /etc/resolv.conf)
[[ $resolver != /run/* ]] || install -D /dev/null "$resolver"

mkdir -p "$directory"
echo '{}' >"$directory/daemon.json"
# Nobody listens at the address of --dns, so a name that Swarm does not know fails at once. The shell stays process 1,
# to collect orphans.
dockerd --config-file "$directory/daemon.json" --data-root "$directory/data" --host "unix://$directory/docker.sock" \
  --exec-opt native.cgroupdriver=cgroupfs --cgroup-parent "/$cgroup/$name" --dns "10.213.0.$number" \
  >>"$directory/dockerd.log" 2>&1 &
wait $!
