#!/bin/bash
trouble() {
  # The hub loses power: no FIN or RST reaches the subscriber.
  docker network disconnect "$net" "$(box hub)"
  crash "$(box hub)"
  docker network connect --alias hub "$net" "$(box hub)"
}
. "$(dirname "$0")/../common/by-hand.sh"
