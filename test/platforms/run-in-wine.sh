#!/usr/bin/env bash
# usage: run-in-wine.sh WINE_ROOT DIRECTORY BATCH_FILE
#
# Runs a batch file with the Wine that scripts/bootstrap/wine.sh has installed in WINE_ROOT. DIRECTORY appears as
# Z:\mnt, and holds Wine's own state. Wine gets its own processes, mounts and network, so nothing outlives this script.
set -euo pipefail

if [ $$ != 1 ]; then
  exec setpriv --pdeathsig KILL unshare --mount --net --pid --fork --kill-child "$0" "$@"
fi

root=$1 directory=$2 batch_file=$3
ip link set lo up
mount --bind "$directory" "$root/mnt"
mount --rbind /dev "$root/dev"
mount -t proc proc "$root/proc"
mount -t tmpfs tmpfs "$root/tmp"
mount -t tmpfs tmpfs "$root/run"

# The overrides keep Wine from offering to install its .NET and its browser.
in_root() {
  chroot "$root" env -i PATH=/usr/bin HOME=/mnt XDG_RUNTIME_DIR=/run LANG=C.UTF-8 \
    WINEDEBUG=-all WINEDLLOVERRIDES='mscoree,mshtml=' "$@"
}

if [ ! -d "$directory/.wine" ]; then
  in_root wineboot --init
  # The server writes the registry when it ends.
  in_root wineserver --wait
fi
in_root wine cmd /c "$batch_file"
