# PostgreSQL under Patroni. The leader's lease lasts 5 s instead of 30 s, so that a short fault causes a failover.
. /members.sh
cat >/tmp/patroni.yml <<END
scope: lab
name: p$NUMBER
restapi: { listen: '0.0.0.0:8008', connect_address: '$(name_of "$NUMBER"):8008' }
etcd3: { host: 'etcd:2379', use_proxies: true }
watchdog: { mode: 'off' }
bootstrap:
  initdb: [no-sync]
  dcs:
    ttl: 5
    loop_wait: 1
    retry_timeout: 2
    synchronous_mode: $SYNCHRONOUS
    synchronous_mode_strict: $SYNCHRONOUS
    postgresql: { use_pg_rewind: true, parameters: { max_connections: 300 } }
postgresql:
  listen: 0.0.0.0:5432
  connect_address: $(name_of "$NUMBER"):5432
  bin_dir: $(echo /usr/lib/postgresql/*/bin)
  data_dir: /data/postgres
  pgpass: /tmp/pgpass
  authentication: { superuser: { username: lab }, replication: { username: replicator } }
  pg_hba: [host all all samenet trust, host replication all samenet trust]
  parameters: { unix_socket_directories: /tmp, wal_retrieve_retry_interval: 500ms }
  basebackup: [no-sync, checkpoint: fast]
  remove_data_directory_on_rewind_failure: true
END
exec patroni /tmp/patroni.yml
