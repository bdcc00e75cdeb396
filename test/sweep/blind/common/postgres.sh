#!/bin/sh
# The volume belongs to this one container, so a pid file found at start is always a leftover.
rm -f /pgdata/postmaster.pid
exec /opt/pgbin/postgres -D /pgdata
