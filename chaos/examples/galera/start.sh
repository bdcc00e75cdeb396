# One node of MariaDB Galera Cluster. Replica 1 founds the cluster, and the others copy its files.
. /members.sh
cat >/tmp/my.cnf <<END
[mariadbd]
datadir = /data/mysql
socket = /tmp/mysql.sock
skip_grant_tables
skip_name_resolve
max_connections = 300
binlog_format = ROW
innodb_log_file_size = 8M
innodb_flush_log_at_trx_commit = $FLUSH
# Only for FLUSH=0. With the default of 1 s, a loss needs all nodes to die within the same second.
innodb_flush_log_at_timeout = 60
wsrep_on = ON
wsrep_provider = /usr/lib/galera/libgalera_smm.so
wsrep_provider_options = gcache.size=16M
wsrep_cluster_address = gcomm://$(for n in $NUMBERS; do name_of "$n"; done | paste -sd,)
wsrep_node_address = $(hostname -i)
END
server=(/usr/sbin/mariadbd --defaults-file=/tmp/my.cnf)
if [ -e mysql/ibdata1 ]; then
  # As galera_recovery does: after a crash, only InnoDB knows the last transaction of this node.
  position=$("${server[@]}" --wsrep-recover 2>&1 | sed -n 's/.*Recovered position: //p') || true
  server+=(${position:+"--wsrep-start-position=$position"})
elif [ "$NUMBER" = 1 ] && [ ! -e mysql ]; then
  mariadb-install-db --no-defaults --datadir=/data/mysql --innodb-log-file-size=8M --skip-test-db
  server+=(--wsrep-new-cluster)
fi
mkdir -p mysql
exec "${server[@]}"
