# shellcheck shell=bash disable=SC2154
# Docker on the user's own Linux machine, with the containerd image store. ../new-engine.sh sources this file.

echo '{ "features": { "containerd-snapshotter": true } }' >"$directory/daemon.json"
flock "$directory" dockerd --config-file "$directory/daemon.json" --data-root "$directory/data" \
  --exec-opt native.cgroupdriver=cgroupfs --cgroup-parent "/${directory##*/}" >"$directory/dockerd.log" 2>&1 &
define_as_user env
