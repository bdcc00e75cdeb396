#!/bin/bash
trouble() {
  # The database crashes several times with transactions open; each time some pool slots leak.
  for _ in 1 2 3 4 5 6; do crash "$(box db)" 0; sleep 4; done
}
. "$(dirname "$0")/../common/by-hand.sh"
