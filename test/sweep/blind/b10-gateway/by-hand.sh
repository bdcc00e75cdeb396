#!/bin/bash
trouble() {
  # The backend comes back with another address, because a new container has taken its old one.
  docker stop "$(box catalog)"
  docker run -d --name "$project-extra" --network "$net" blind-apps sleep 120
  docker start "$(box catalog)"
}
. "$(dirname "$0")/../common/by-hand.sh"
