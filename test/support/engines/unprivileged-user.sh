# shellcheck shell=bash disable=SC2154
# Prepares what a rootless engine needs, as a desktop with systemd would: a user with subordinate ids, a runtime
# directory and a control group of its own. The user exists only in this mount namespace. With NO_CGROUP=1, the user
# gets no control group. rootless.sh and podman.sh source this file.

readonly USER_ID=61000
export XDG_RUNTIME_DIR=/run/user/$USER_ID

# extend_file FILE LINE: adds a line, in this mount namespace only.
extend_file() {
  { cat "$1" && echo "$2"; } >"/run/${1##*/}"
  mount --bind "/run/${1##*/}" "$1"
}
extend_file /etc/passwd "tester:x:$USER_ID:$USER_ID::$HOME:/bin/bash"
extend_file /etc/group "tester:x:$USER_ID:"
extend_file /etc/subuid tester:6100000:65536
extend_file /etc/subgid tester:6100000:65536

install -d -m 700 -o "$USER_ID" -g "$USER_ID" "$XDG_RUNTIME_DIR" "$directory/data" "$directory/tmp"
# The packages need only be readable.
find "$HOME" -name node_modules -prune -o -exec chown --no-dereference "$USER_ID:$USER_ID" {} +
mount -t tmpfs tmpfs /dev/net
mknod -m 666 /dev/net/tun c 10 200
mount --make-rshared /

# The user sees one group of the unified hierarchy as the root of cgroup v2.
cgroup=$(findmnt --types cgroup2 --noheadings --first-only --output TARGET)/${directory##*/}
mkdir "$cgroup"
[[ ${NO_CGROUP-} ]] || chown -R "$USER_ID:$USER_ID" "$cgroup"
cat >/run/bin/in-cgroup <<TEXT
#!/bin/sh -e
echo \$\$ >"$cgroup/cgroup.procs"
exec unshare --cgroup --mount --propagation unchanged sh -ec '
  mount --make-rprivate /sys
  mount -t cgroup2 cgroup2 /sys/fs/cgroup
  exec "\$@"' in-cgroup "\$@"
TEXT
chmod 755 /run/bin/in-cgroup

become_user=(setpriv --reuid "$USER_ID" --regid "$USER_ID" --clear-groups env USER=tester "TMPDIR=$directory/tmp")
define_as_user "${become_user[@]}"
