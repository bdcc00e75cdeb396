#!/usr/bin/env bash
# Shows four requests that damage Gitea's data if they are sent twice at once.
# shellcheck source=test/sweep/apps/reproduction.sh
source "$(dirname "$0")/../reproduction.sh"
# shellcheck source=test/sweep/apps/gitea/request.sh
source request.sh

send_twice() {
  run_curl 30 --parallel --parallel-immediate "${HEADERS[@]}" -X "$1" "$API$2" "$API$2" --data "$3" \
    >/dev/null 2>&1 || true
}

start_project
send POST /orgs '{"username":"company"}' >/dev/null
send POST /repos/example/items/milestones '{"title":"first"}' >/dev/null
for round in $(seq 20); do
  send_twice POST /orgs/company/teams "{\"name\":\"team-$round\",\"permission\":\"read\",\"units\":[\"repo.code\"]}"
  send_twice PATCH "$ISSUES/$(create_issue)" '{"assignees":["example"]}'
  send_twice PATCH "$ISSUES/$(create_issue)" '{"milestone":1}'
  send_twice DELETE "$ISSUES/$(create_issue)" '{}'
done

expect_damage 'teams whose name exists twice' 'select count(*) - count(distinct lower_name) from team'
expect_damage 'repeated assignees' 'select count(*) - count(distinct issue_id) from issue_assignees'
expect_damage 'repeated events of a milestone' \
  'select count(*) - count(distinct issue_id) from comment where milestone_id > 0'
expect_damage 'issues that the repository does not count' \
  'select (select count(*) from issue) - sum(num_issues) from repository'
