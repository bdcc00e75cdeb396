# Starts the server of this Debian package on port 5000, with its data in /data.
cd /data
case $1 in
  redis-server) exec redis-server --port 5000 --protected-mode no --appendonly yes ;;
  postgresql)
    PATH=/usr/lib/postgresql/15/bin:$PATH
    [ -e pg ] || { initdb -U exam -A trust -N pg && echo 'host all all samenet trust' >>pg/pg_hba.conf; }
    exec postgres -D pg -h '*' -p 5000 -k /tmp
    ;;
  etcd-server) exec etcd --listen-client-urls http://0.0.0.0:5000 --advertise-client-urls http://server:5000 ;;
  memcached) exec memcached -p 5000 -l 0.0.0.0 ;;
  nats-server) PATH=$PATH:/usr/sbin; exec nats-server -p 5000 ;;
  mariadb-server)
    [ -e my/exam ] ||
      { mariadb-install-db --no-defaults --datadir=/data/my --innodb-log-file-size=8M && mkdir my/exam; }
    exec /usr/sbin/mariadbd --no-defaults --datadir=/data/my --innodb-log-file-size=8M --port=5000 \
      --socket=/tmp/my.sock --skip-grant-tables --skip-name-resolve
    ;;
  nginx-light)
    cat >nginx.conf <<'END'
daemon off; pid /data/nginx.pid; error_log stderr; events {}
http {
  access_log off;
  client_body_temp_path /data/body; proxy_temp_path /data/proxy; fastcgi_temp_path /data/fastcgi;
  uwsgi_temp_path /data/uwsgi; scgi_temp_path /data/scgi;
  server { listen 5000; root /etc; autoindex on; autoindex_format json; }
}
END
    exec /usr/sbin/nginx -e stderr -c /data/nginx.conf
    ;;
esac
