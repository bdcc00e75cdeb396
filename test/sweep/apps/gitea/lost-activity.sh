#!/usr/bin/env bash
# Shows that Gitea reports a success, but never writes the activity, if the connection breaks at that statement.
# shellcheck source=test/sweep/apps/reproduction.sh
source "$(dirname "$0")/../reproduction.sh"
# shellcheck source=test/sweep/apps/gitea/request.sh
source request.sh

start_project
create_issue >/dev/null
run_sql "create function hang_up() returns trigger language plpgsql
  as 'begin perform pg_terminate_backend(pg_backend_pid()); return new; end';
  create trigger hang_up before insert on action execute function hang_up()"
send POST "$ISSUES/$(create_issue)/comments" '{"body":"example"}' >/dev/null
run_sql 'drop trigger hang_up on action'

# In Gitea, the type 6 stands for a new issue, and 10 for a comment.
expect_damage 'issues without an activity' \
  'select (select count(*) from issue) - count(*) from action where op_type = 6'
expect_damage 'comments without an activity' \
  'select (select count(*) from comment) - count(*) from action where op_type = 10'
