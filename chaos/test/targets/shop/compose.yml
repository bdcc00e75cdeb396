# A web shop as people write it: two networks, a migration, a health check, and a restart policy.
name: shop

x-image: &image
  build:
    context: ../../../examples
    network: host
    args:
      BASE: ${AETHEL_BASE_IMAGE:-debian:bookworm-slim}
      PACKAGES: postgresql
      TARGET: postgres
  init: true
  dns: [127.0.0.1]

services:
  web:
    <<: *image
    command: [perl, /web.pl]
    volumes: ['./web.pl:/web.pl:ro']
    restart: unless-stopped
    deploy: { replicas: 2 }
    ports: ['127.0.0.1::8080']
    networks: [front, back]
    depends_on:
      migrate: { condition: service_completed_successfully }

  migrate:
    <<: *image
    command: [psql, 'postgres://shop@db/postgres', -c, "CREATE TABLE products AS SELECT 'tea' AS name"]
    networks: [back]
    depends_on:
      db: { condition: service_healthy }

  db:
    <<: *image
    command: [bash, /db.sh]
    container_name: shop-db
    volumes: ['data:/data', './db.sh:/db.sh:ro']
    expose: ['5432']
    networks: [back]
    healthcheck:
      test: [CMD, pg_isready, --host, localhost]
      interval: 1s
      retries: 120

networks:
  front:
  back:
    internal: true

volumes:
  data:
