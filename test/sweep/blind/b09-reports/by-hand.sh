#!/bin/bash
trouble() {
  # The worker is killed while it holds jobs.
  for _ in 1 2 3 4; do crash "$(box worker)" 0; sleep 2; done
}
. "$(dirname "$0")/../common/by-hand.sh"
