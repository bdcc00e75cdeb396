# PostgreSQL with streaming replication. Replica 1 is the primary, and a commit waits for one standby.
. /members.sh
PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
export PGDATA=/data/postgres PGUSER=lab
if [ ! -e "$PGDATA/PG_VERSION" ]; then
  if [ "$NUMBER" = 1 ]; then
    initdb --username lab --auth trust --no-sync
    printf '%s\n' 'host all all samenet trust' 'host replication all samenet trust' >>"$PGDATA/pg_hba.conf"
    printf '%s\n' "listen_addresses = '*'" "unix_socket_directories = ''" "synchronous_standby_names = 'ANY 1 (*)'" \
      'wal_keep_size = 128MB' 'wal_retrieve_retry_interval = 500ms' 'max_connections = 300' >>"$PGDATA/postgresql.conf"
  else
    for _ in $(seq 120); do pg_isready --quiet --host "$(name_of 1)" && break || sleep 0.5; done
    pg_basebackup --host "$(name_of 1)" --pgdata "$PGDATA" --write-recovery-conf --checkpoint fast --no-sync
  fi
fi
# After a kill, the PID in this file may belong to a new process.
rm -f "$PGDATA/postmaster.pid"
exec postgres
