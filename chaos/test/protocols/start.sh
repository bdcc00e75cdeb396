#!/usr/bin/env bash
# Starts PostgreSQL, MariaDB and Redis. The two databases have the user "lab" with the password "example".
set -euo pipefail

echo 'host all all all scram-sha-256' >>/etc/postgresql/15/main/pg_hba.conf
pg_ctlcluster 15 main start -- -o "-h '*' -c fsync=off -c ssl=off"
su postgres -c "psql -c \"create user lab superuser password 'example'\""

install -d -o mysql /run/mysqld
printf '%s;\n' 'create database lab' "grant all on *.* to lab identified by 'example'" >/tmp/init.sql
mariadbd --user=mysql --bind-address=0.0.0.0 --skip-name-resolve --init-file=/tmp/init.sql &

exec redis-server --protected-mode no
