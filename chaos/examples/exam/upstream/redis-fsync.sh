#!/bin/sh
# Redis 8.8.0 refuses all writes after one failed fsync of its AOF (appendfsync everysec), although the disk works
# again: only a write would make it try another fsync. Needs redis-server, redis-cli and strace. Exit code 1: it does.
dir=$(mktemp -d) && cd "$dir" || exit 2
redis-server --port 0 --unixsocket sock --appendonly yes --save '' >log &
server=$!
trap 'kill -KILL $server; rm -rf "$dir"' EXIT
sleep 1
timeout 3 strace -f -qq -p $server -e trace=fdatasync -e inject=fdatasync:error=EIO:when=1 &
tracer=$!
sleep 0.5 && redis-cli -s sock set before 1
wait $tracer
sleep 10
answer=$(redis-cli -s sock set after 1) && echo "$answer"
[ "$answer" = OK ]
