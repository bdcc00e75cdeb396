set -eu
PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
if [ ! -e /data/PG_VERSION ]; then
  initdb --pgdata /data --username shop --auth trust --no-sync
  echo 'host all all samenet trust' >>/data/pg_hba.conf
fi
rm -f /data/postmaster.pid
exec postgres -D /data -c listen_addresses='*' -c unix_socket_directories=
