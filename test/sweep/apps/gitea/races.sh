#!/usr/bin/env bash
# Shows three requests that damage Gitea's data if they are sent twice at once.
# shellcheck source=test/sweep/apps/reproduction.sh
source "$(dirname "$0")/../reproduction.sh"

readonly API=http://127.0.0.1:3000/api/v1 ISSUES=/repos/example/items/issues
readonly TOKEN=0123456789abcdef0123456789abcdef01234567
readonly HEADERS=(-H "authorization: token $TOKEN" -H 'content-type: application/json')

send_request() { run_curl "$1" "${HEADERS[@]}" "$API$ISSUES"; }
# Takes the method, the path and the body.
send() { run_curl 30 "${HEADERS[@]}" -X "$1" "$API$2" --data "$3"; }
send_twice() {
  run_curl 30 --parallel --parallel-immediate "${HEADERS[@]}" -X "$1" "$API$2" "$API$2" --data "$3" \
    >/dev/null 2>&1 || true
}
create_issue() { send POST "$ISSUES" '{"title":"race"}' | grep -o '"number":[0-9]*' | cut -d: -f2; }

# Takes a description, and a query that counts the damaged records.
expect_damage() {
  local count
  count=$(docker compose exec -T db psql -U gitea -Atc "$2")
  echo "$1: $count"
  [ "$count" -gt 0 ]
}

start_project
send POST /orgs '{"username":"company"}' >/dev/null
for round in $(seq 20); do
  send_twice POST /orgs/company/teams "{\"name\":\"team-$round\",\"permission\":\"read\",\"units\":[\"repo.code\"]}"
  send_twice PATCH "$ISSUES/$(create_issue)" '{"assignees":["example"]}'
  send_twice DELETE "$ISSUES/$(create_issue)" '{}'
done

expect_damage 'teams whose name exists twice' 'select count(*) - count(distinct lower_name) from team'
expect_damage 'repeated assignees' 'select count(*) - count(distinct issue_id) from issue_assignees'
expect_damage 'issues that the repository does not count' \
  'select (select count(*) from issue) - sum(num_issues) from repository'
