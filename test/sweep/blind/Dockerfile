ARG BASE=aethel/base:26
FROM ${BASE}
USER root
RUN mkdir -p /usr/share/man/man1 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
    postgresql redis-server iptables util-linux \
 && rm -rf /var/lib/apt/lists/* && ln -s /usr/lib/postgresql/*/bin /opt/pgbin
COPY common/schema.sql /schema.sql
RUN install -d -o postgres -g postgres -m 700 /pgdata \
 && runuser -u postgres -- /opt/pgbin/initdb -A trust -D /pgdata --wal-segsize=1 \
 && runuser -u postgres -- /opt/pgbin/pg_ctl -D /pgdata -o "-c listen_addresses=''" -w start \
 && runuser -u postgres -- /opt/pgbin/psql -v ON_ERROR_STOP=1 -f /schema.sql \
 && runuser -u postgres -- /opt/pgbin/pg_ctl -D /pgdata -w stop \
 && echo 'host all all all trust' >> /pgdata/pg_hba.conf \
 && printf '%s\n' "listen_addresses='*'" "shared_buffers=16MB" "max_connections=300" \
    "unix_socket_directories=''" "tcp_keepalives_idle=10" "tcp_keepalives_interval=2" \
    "tcp_keepalives_count=3" "idle_session_timeout=30s" "authentication_timeout=10s" \
    >> /pgdata/postgresql.conf
RUN mkdir /deps && cd /deps && npm init -y && npm install pg@8 ioredis@5
ENV NODE_PATH=/deps/node_modules RES_OPTIONS="timeout:1 attempts:2"
WORKDIR /app
ENTRYPOINT []
