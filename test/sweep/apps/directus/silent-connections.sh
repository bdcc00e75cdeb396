#!/usr/bin/env bash
# Shows that a request waits without a time limit if a connection to PostgreSQL or to Redis goes silent.
# shellcheck source=test/sweep/apps/reproduction.sh
source "$(dirname "$0")/../reproduction.sh"
# shellcheck source=test/sweep/apps/directus/request.sh
source ./request.sh

start_project
signal_postgres_connections database directus STOP
expect_hang

signal_postgres_connections database directus CONT
send_request 10 >/dev/null
docker compose pause cache
expect_hang
