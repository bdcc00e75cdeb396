#!/bin/bash
trouble() {
  # The app restarts, and gets its first request, while the database is away.
  docker stop "$(box db)"; docker restart "$(box app)"; sleep 5; docker start "$(box db)"
}
. "$(dirname "$0")/../common/by-hand.sh"
