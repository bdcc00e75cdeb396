#!/usr/bin/env bash
# Shows that Directus crashes while Redis is down.
# shellcheck source=test/sweep/apps/reproduction.sh
source "$(dirname "$0")/../reproduction.sh"
# shellcheck source=test/sweep/apps/directus/request.sh
source ./request.sh

start_project
docker compose stop cache
SECONDS=0
while [ -n "$(docker compose ps --quiet directus)" ]; do
  if [ "$SECONDS" -gt 180 ]; then echo 'Directus is still running.' && exit 1; fi
  send_request 5 >/dev/null || true
  sleep 1
done
docker compose logs --tail 15 directus
echo "Directus has exited $SECONDS s after Redis was stopped."
