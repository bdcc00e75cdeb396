# shellcheck shell=bash
# The request with which the scripts of this folder reproduce their bugs. See ../reproduction.sh.

send_request() {
  run_curl "$1" --header 'authorization: Bearer example-token' --json '{ "title": "a" }' \
    http://127.0.0.1:8055/items/notes
}
