# Functions that the install.sh of each application uses to run a temporary database while its image is built.
set -euo pipefail

# Creates a PostgreSQL database and a user that are both named $1, and starts the server on 127.0.0.1.
start_postgres() {
  install -d -m 700 -o postgres -g postgres "$PGDATA"
  echo example-password >/tmp/password
  runuser -u postgres -- initdb --no-sync --encoding UTF8 --locale C.UTF-8 --username "$1" \
    --pwfile /tmp/password
  echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
  runuser -u postgres -- pg_ctl start --wait --options '-c fsync=off'
  createdb --username "$1" "$1"
}

stop_postgres() {
  runuser -u postgres -- pg_ctl stop --wait
}

# Creates a MariaDB database and a user that are both named $1, and starts the server on 127.0.0.1.
start_mariadb() {
  mariadb-install-db --user=mysql --skip-test-db --innodb-log-file-size=8M >/dev/null
  mariadbd --user=mysql --skip-name-resolve --innodb-log-file-size=8M &
  mariadb_pid=$!
  wait_for mariadb-admin ping
  mariadb -e "create database $1 character set utf8mb4; grant all on $1.* to $1 identified by 'example-password'"
}

stop_mariadb() {
  mariadb-admin shutdown
  wait "$mariadb_pid"
  # The server recreates its temporary tablespace at each start.
  rm -f /var/lib/mysql/ibtmp1
}

# Repeats a command until the command succeeds, and fails after about two minutes.
wait_for() {
  for _ in $(seq 240); do
    if "$@" >/dev/null 2>&1; then return; fi
    sleep 0.5
  done
  echo "The command did not succeed in time: $*" >&2
  return 1
}
