#!/usr/bin/env bash
# Shows that Directus crashes if Redis refuses a write, as a former primary does after a failover.
# shellcheck source=test/sweep/apps/reproduction.sh
source "$(dirname "$0")/../reproduction.sh"
# shellcheck source=test/sweep/apps/directus/request.sh
source ./request.sh

start_project
# A new policy clears the cache of permissions, which the next request fills again.
run_curl 30 --header 'authorization: Bearer example-token' --json '{ "name": "a" }' http://127.0.0.1:8055/policies
docker compose exec -T cache redis-cli replicaof 127.0.0.1 1
for _ in $(seq 15); do
  send_request 5 >/dev/null || true
  if [ -z "$(docker compose ps --quiet directus)" ]; then docker compose logs --tail 25 directus && exit; fi
  sleep 1
done
echo 'Directus is still running.' && exit 1
