#!/bin/bash
trouble() {
  # The provider gets the requests, but answers after the shop has given up and retried.
  freeze "$(box payments)" 2.5
}
. "$(dirname "$0")/../common/by-hand.sh"
