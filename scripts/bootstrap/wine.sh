#!/usr/bin/env bash
# Installs Wine 10 for the system test `platforms/wine`, and prints the directory that holds it.
#
# Wine 10 is in Debian 13 and needs that release's libc. It therefore gets a root file system of its own in the user's
# cache, and the packages of this machine stay as they are.
set -euo pipefail

readonly EXIT_USAGE=2 EXIT_UNSUITABLE=3
readonly SUITE=trixie
readonly MIRROR=${AETHEL_DEBIAN_MIRROR:-http://deb.debian.org/debian}
readonly ROOT=$HOME/.cache/aethel/wine-$SUITE

usage() {
  cat <<TEXT
usage: ${0##*/} [--help]

Installs Debian $SUITE with Wine in $ROOT (about 1.3 GB), unless it is there,
and prints that directory. Needs root, debootstrap and an x86-64 processor.

environment
  AETHEL_DEBIAN_MIRROR   now $MIRROR

exit codes
  0 Wine is installed   1 something failed   $EXIT_USAGE wrong usage
  $EXIT_UNSUITABLE not possible on this machine or for this user
TEXT
}

die() {
  echo "${0##*/}: $2" >&2
  exit "$1"
}

install_wine() {
  [ "$(uname -m)" = x86_64 ] || die "$EXIT_UNSUITABLE" 'needs an x86-64 processor'
  [ "$(id -u)" -eq 0 ] || die "$EXIT_UNSUITABLE" "needs root (debootstrap): sudo $0"
  command -v debootstrap >/dev/null || die "$EXIT_UNSUITABLE" 'needs debootstrap: apt-get install debootstrap'

  mkdir -p "${ROOT%/*}"
  WORK=$(mktemp -d "$ROOT.XXXXXX")
  trap 'rm -rf --one-file-system "$WORK"' EXIT
  chmod 755 "$WORK"

  # The mounts of debootstrap end with this namespace, even after Ctrl-C.
  unshare --mount debootstrap --variant=minbase "$SUITE" "$WORK" "$MIRROR"
  DEBIAN_FRONTEND=noninteractive chroot "$WORK" apt-get install --yes --no-install-recommends wine wine64
  chroot "$WORK" apt-get clean
  mv -T "$WORK" "$ROOT"
}

case ${1-} in
  '') ;;
  -h | --help) usage && exit 0 ;;
  *) die "$EXIT_USAGE" "unknown argument '$1'; see --help" ;;
esac

[ -d "$ROOT" ] || install_wine >&2
echo "$ROOT"
