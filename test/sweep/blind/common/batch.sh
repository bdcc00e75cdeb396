#!/bin/bash
# Runs several by-hand checks at once under one hold of the lock: [BUG=1] common/batch.sh 01 02 ...
cd "$(dirname "$0")/.." || exit 2
exec flock "${TMPDIR:-/tmp}/lab.lock" bash -c 'for n; do timeout 165 b$n-*/by-hand.sh & done; wait' - "$@"
