#!/bin/bash
trouble() {
  # One replica stalls between INSERT and COMMIT while the other goes on.
  for _ in 1 2 3 4 5; do freeze "$(box app 1)" 4; sleep 1.13; done
}
. "$(dirname "$0")/../common/by-hand.sh"
