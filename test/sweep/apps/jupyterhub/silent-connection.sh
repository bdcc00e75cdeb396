#!/usr/bin/env bash
# Shows, without the lab, that one silent database connection stops the whole hub. Exits with 0 if that happens.
set -euo pipefail
cd "$(dirname "$0")"

compose() { docker compose --project-name jupyterhub-silent-connection "$@"; }
check_health() { curl --silent --fail --noproxy '*' --max-time "$1" http://127.0.0.1:8000/hub/health; }
list_users() {
  curl --silent --fail --noproxy '*' --max-time "$1" --output /dev/null --header "authorization: token $token" \
    http://127.0.0.1:8000/hub/api/users
}

token=$(sed -n "s/.*token \([^']*\)'.*/\1/p" workload.mjs)
trap 'compose down --volumes --timeout 0' EXIT
compose up --detach
for _ in $(seq 60); do list_users 5 && break || sleep 1; done
list_users 5

# Stopping the server processes of the open connections silences them. The database still accepts new connections.
sql='select pid from pg_stat_activity where client_addr is not null'
compose exec -T db bash -c "kill -STOP \$(psql -U jupyterhub -Atc '$sql')"
compose exec -T db pg_isready --host 127.0.0.1

if list_users 90; then echo 'The request has succeeded.' && exit 1; fi
if check_health 10; then echo 'The request hangs, but the hub still responds.' && exit 1; fi
echo 'The request has had no response for 90 s, and not even /hub/health responds.'
