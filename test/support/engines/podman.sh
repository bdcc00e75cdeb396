# shellcheck shell=bash disable=SC2154
# Rootless Podman behind its Docker-compatible socket, with Docker's own command line and Compose as clients.
# PODMAN_PREFIX is a conda environment with podman and its helpers, which every user may read. It also needs Debian's
# uidmap, catatonit and nftables. ../new-engine.sh sources this file.

# shellcheck source=/dev/null
source "$engines/unprivileged-user.sh"

prefix=$PODMAN_PREFIX

# This machine binds the controllers to cgroup v1, so that a rootless container can have no limits.
cat >/run/bin/crun-without-limits <<TEXT
#!/usr/bin/env bash
words=("\$@")
for i in "\${!words[@]}"; do
  [[ \${words[i]} == --bundle ]] || continue
  config=\${words[i + 1]}/config.json
  changed=\$("$prefix/bin/jq" 'del(.linux.resources)' "\$config") && echo "\$changed" >"\$config"
done
exec "$prefix/bin/crun" "\$@"
TEXT
chmod 755 /run/bin/crun-without-limits

settings=$HOME/.config/containers
mkdir -p "$settings"
cp "$prefix/etc/containers/policy.json" "$settings/"
echo 'unqualified-search-registries = ["docker.io"]' >"$settings/registries.conf"
printf '[storage]\ndriver = "overlay"\ngraphroot = "%s"\n' "$directory/data" >"$settings/storage.conf"
cat >"$settings/containers.conf" <<TEXT
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "crun"
conmon_path = ["$prefix/bin/conmon"]
helper_binaries_dir = ["$prefix/lib/podman", "$prefix/libexec/podman", "$prefix/bin", "/usr/bin"]
[engine.runtimes]
crun = ["/run/bin/crun-without-limits"]
[network]
default_rootless_network_cmd = "slirp4netns"
firewall_driver = "nftables"
network_backend = "netavark"
network_config_dir = "$settings/networks"
TEXT
chown -R "$USER_ID:$USER_ID" "$HOME/.config"

# Podman leaves health checks to the timers of systemd. This loop stands in for them, until a container is healthy.
cat >/run/bin/serve-podman <<TEXT
#!/usr/bin/env bash
PATH=\$PATH:$prefix/bin
podman info >/dev/null
while sleep 2; do
  for id in \$(podman ps --quiet --filter health=starting); do podman healthcheck run "\$id"; done
done >/dev/null 2>&1 &
exec podman system service --time 0 "\$DOCKER_HOST"
TEXT
chmod 755 /run/bin/serve-podman

export DOCKER_HOST=unix://$XDG_RUNTIME_DIR/podman.sock
flock "$directory" in-cgroup "${become_user[@]}" serve-podman >"$directory/podman.log" 2>&1 &
