# shellcheck shell=bash
# The requests of the reproductions in this folder.
readonly API=http://127.0.0.1:3000/api/v1 ISSUES=/repos/example/items/issues
readonly TOKEN=0123456789abcdef0123456789abcdef01234567
readonly HEADERS=(-H "authorization: token $TOKEN" -H 'content-type: application/json')

send_request() { run_curl "$1" "${HEADERS[@]}" "$API$ISSUES"; }
# Takes the method, the path and the body.
send() { run_curl 30 "${HEADERS[@]}" -X "$1" "$API$2" --data "$3"; }
create_issue() { send POST "$ISSUES" '{"title":"example"}' | grep -o '"number":[0-9]*' | cut -d: -f2; }
run_sql() { docker compose exec -T db psql -U gitea -Atc "$1"; }

# Takes a description, and a query that counts the damaged records.
expect_damage() {
  local count
  count=$(run_sql "$2")
  echo "$1: $count"
  [ "$count" -gt 0 ]
}
