# Redis and a Sentinel beside it. Replica 1 begins as the master; both programs remember later changes in their files.
. /members.sh
if [ ! -e redis.conf ]; then
  master=$(address_of 1)
  printf '%s\n' 'protected-mode no' 'dir /data' 'appendonly yes' 'appendfsync always' 'repl-diskless-sync-delay 0' \
    >redis.conf
  if [ "$NUMBER" != 1 ]; then echo "replicaof $master 6379" >>redis.conf; fi
  printf '%s\n' 'protected-mode no' "sentinel monitor lab $master 6379 $((REPLICAS / 2 + 1))" \
    'sentinel down-after-milliseconds lab 1000' 'sentinel failover-timeout lab 2000' >sentinel.conf
fi
redis-server /data/redis.conf &
# A Sentinel asks the master for its replicas every ten seconds. Until it knows them, it cannot fail over.
if [ -n "${master-}" ]; then
  for _ in $(seq 300); do
    if [[ $(redis-cli -h "$master" info replication) == *connected_slaves:$((REPLICAS - 1))* ]]; then break; fi
    sleep 0.1
  done
fi
redis-sentinel /data/sentinel.conf &
wait -n
