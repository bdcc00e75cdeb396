#!/bin/bash
trouble() {
  # The origin dies in the middle of a response body.
  for _ in 1 2 3; do crash "$(box origin)" 0; sleep 2; done
}
. "$(dirname "$0")/../common/by-hand.sh"
