# One etcd. ETCD may name another program than Debian's.
services:
  server:
    extends: { file: compose.yml, service: server }
    environment: { PATH: '/etcd:/usr/bin:/bin' }
    volumes: ['${ETCD:-./apps}:/etcd:ro']
