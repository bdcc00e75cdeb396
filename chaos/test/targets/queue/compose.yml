# A queue and its workers, which meet in two networks, one of them with IPv6. A worker ends when it loses the queue.
name: queue

x-image: &image
  build:
    context: ../../../examples
    network: host
    args:
      BASE: ${AETHEL_BASE_IMAGE:-debian:bookworm-slim}
      PACKAGES: redis-server redis-sentinel
      TARGET: redis
  networks: [old, new]
  init: true
  dns: [127.0.0.1]

services:
  queue:
    <<: *image
    command: [redis-server, --protected-mode, 'no', --appendonly, 'yes']
    expose: ['6379']

  worker:
    <<: *image
    command: [redis-cli, -h, queue, -r, '-1', -i, '0.1', RPOP, jobs]
    restart: always
    deploy: { replicas: 2 }

networks:
  old:
  new:
    enable_ipv6: true
    ipam:
      config: [{ subnet: 'fd00:ae7:1::/64' }]
