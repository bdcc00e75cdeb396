#!/bin/bash
trouble() {
  # An unclean stop leaves the lock file behind, and the new process gets the same pid.
  for _ in 1 2; do crash "$(box store)"; sleep 2; done
}
. "$(dirname "$0")/../common/by-hand.sh"
