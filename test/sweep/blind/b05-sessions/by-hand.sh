#!/bin/bash
trouble() {
  # Redis is away for longer than the client keeps trying.
  docker stop "$(box redis)"; sleep 35; docker start "$(box redis)"
}
. "$(dirname "$0")/../common/by-hand.sh"
