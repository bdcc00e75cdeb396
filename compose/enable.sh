#!/bin/sh
# Adds overlays of this folder to COMPOSE_FILE in .env, so that every later `docker compose` command uses them.
# With -f, compose would forget them at the next command, and would ignore docker-compose.override.yml.
set -eu
cd "$(dirname "$0")/.."

usage='Usage: compose/enable.sh NAME...

Adds compose/NAME.yml to COMPOSE_FILE in .env. To disable an overlay, remove it from that line.
Names: tokens, tls, client-certificates, operator, observability, observability-tls'
refuse() { printf '%s\n' "$1" >&2; exit 2; }

case ${1-} in -h | --help) echo "$usage"; exit ;; '') refuse "$usage" ;; esac
for name; do [ -f "compose/$name.yml" ] || refuse "There is no compose/$name.yml; see --help."; done
[ -z "${COMPOSE_FILE-}" ] || refuse 'COMPOSE_FILE of this shell would hide that of .env. Run: unset COMPOSE_FILE'

# The user's own file comes last, so its settings win. Compose looks for these names, in this order.
for own in compose.override.yml compose.override.yaml docker-compose.override.yaml docker-compose.override.yml; do
  [ ! -e "$own" ] || break
done
[ -e "$own" ] || echo 'services: {}' >"$own"
[ -e .env ] || (umask 077 && : >.env)

line='^ *\(export  *\)\{0,1\}COMPOSE_FILE='
listed=$(sed -n "s/$line//p" .env | tail -n 1 | tr -d "\"'\r" | tr : '\n')
files=$(
  { echo "${listed:-docker-compose.yml}" && printf 'compose/%s.yml\n' "$@"; } |
    awk -v own="$own" '$0 != own && !seen[$0]++ { printf "%s:", $0 }'
)$own
others=$(sed "/$line/d" .env)
printf '%s\n' "COMPOSE_FILE=$files" ${others:+"$others"} >.env
echo "COMPOSE_FILE=$files"
