# shellcheck shell=bash
# Installs what the steps of CI need. Each function does nothing where its work is already done.

readonly LOCAL_BASE_IMAGE=aethel/base:26

# install_needs 'NEED...': installs the npm packages and these needs, side by side. Fails if one installation fails.
install_needs() {
  local need programs=() needs_docker=false
  for need in $1; do
    case $need in
      docker) needs_docker=true ;;
      test-programs)
        programs+=(strace mkfs.ext4=e2fsprogs promtool=prometheus amtool=prometheus-alertmanager squid nginx haproxy)
        programs+=(ip=iproute2 tinyproxy=tinyproxy-bin)
        ;;
      browser) has_program google-chrome || programs+=('chromium=chromium fonts-inter') ;;
      namespaces) programs+=(slirp4netns ip=iproute2 iptables) ;;
      rootless-engines) programs+=(rootlesskit newuidmap=uidmap catatonit nft=nftables) ;;
      proxies) programs+=(nginx tinyproxy=tinyproxy-bin curl ip=iproute2) ;;
      http-tools) programs+=(curl jq) ;;
      model-checker) programs+=(spin 'gcc=gcc libc6-dev') ;;
      debootstrap) programs+=(debootstrap) ;;
      *) echo "steps.sh names the unknown need '$need'" >&2 && return 1 ;;
    esac
  done

  local base_image_job=''
  if "$needs_docker"; then
    scripts/bootstrap/docker-engine.sh || return 1
    if has_local_base_image || ! docker pull --quiet node:26-bookworm-slim; then
      # Two runs of apt cannot work side by side, so the image's build must not start one.
      install_programs debootstrap || return 1
      run_in_background run_as_root scripts/bootstrap/base-image.sh
      base_image_job=$!
    fi
  fi
  run_in_background install_programs ${programs[@]+"${programs[@]}"}
  local programs_job=$!

  local job status=0
  install_packages || status=1
  for job in $base_image_job $programs_job; do wait "$job" || status=1; done
  return "$status"
}

# A plain background job would ignore Ctrl-C, and go on after the run has ended.
run_in_background() {
  (
    trap 'exit 130' INT
    "$@"
  ) &
}

# Runs `npm ci`, unless node_modules is as this function left it.
install_packages() {
  local stamp=node_modules/.ci-stamp
  if [ -f "$stamp" ] && [ "$(cat "$stamp")" = "$(describe_packages)" ]; then return 0; fi
  echo 'npm ci'
  npm ci && describe_packages >"$stamp"
}

describe_packages() {
  cksum package.json package-lock.json node_modules/.package-lock.json
}

# install_programs PROGRAM[=PACKAGES]...: installs the Debian packages of the programs that are missing.
# Tests skip themselves where a program is missing, so on Linux a failed installation must end the run.
install_programs() {
  local entry entry_packages packages=()
  for entry in "$@"; do
    read -ra entry_packages <<<"${entry#*=}"
    has_program "${entry%%=*}" || packages+=("${entry_packages[@]}")
  done
  [ ${#packages[@]} -gt 0 ] || return 0

  if [ "$(uname -s)" != Linux ]; then
    echo "This system is not Linux, so the tests that need these packages are skipped: ${packages[*]}"
  elif has_program apt-get; then
    echo "installing ${packages[*]}"
    run_as_root bash -c "$(declare -f install_without_services); install_without_services ${packages[*]}"
  else
    echo "This system has no apt-get. Install these packages, and run again: ${packages[*]}" >&2
    return 1
  fi
}

# Debian starts a server as soon as it is installed, unless policy-rc.d forbids it. Prometheus and Alertmanager would
# then occupy ports that the tests use. This function runs in a shell of its own, as root.
install_without_services() {
  set -e
  if [ ! -e /usr/sbin/policy-rc.d ]; then
    trap 'rm -f /usr/sbin/policy-rc.d' EXIT
    printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d
    chmod 755 /usr/sbin/policy-rc.d
  fi
  export DEBIAN_FRONTEND=noninteractive
  apt-get update -qq
  apt-get -o DPkg::Lock::Timeout=300 install -y -qq --no-install-recommends "$@" >/dev/null
}

# Runs a command as root. Afterwards, the files that it has made in the checkout belong to the caller, because a later
# step may have to replace them. Root gets its own home, and none of the variables that name the caller's directories.
run_as_root() {
  if [ "$(id -u)" -eq 0 ]; then
    "$@"
    return
  fi

  local status=0
  sudo --preserve-env --set-home env -u XDG_CONFIG_HOME -u XDG_RUNTIME_DIR -u MAMBA_ROOT_PREFIX "PATH=$PATH" "$@" ||
    status=$?
  sudo find . -xdev -ignore_readdir_race -user 0 -exec chown --no-dereference "$(id -u):$(id -g)" {} + || true
  return "$status"
}

# The tests install their programs from conda-forge themselves, but they are skipped without micromamba.
require_micromamba() {
  has_program micromamba && return 0
  echo 'This step needs micromamba. To install it, see https://mamba.readthedocs.io' >&2
  return 1
}

has_local_base_image() { docker image inspect "$LOCAL_BASE_IMAGE" >/dev/null 2>&1; }
has_program() { command -v "$1" >/dev/null; }
