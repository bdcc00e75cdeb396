# Directus with PostgreSQL and a Redis cache, after the sample in Directus's documentation on self-hosting.
services:
  directus:
    image: sweep-apps/directus
    pull_policy: never
    ports: ['127.0.0.1:8055:8055']
    environment:
      SECRET: example-secret
      DB_CLIENT: pg
      DB_HOST: database
      DB_PORT: '5432'
      DB_DATABASE: directus
      DB_USER: directus
      DB_PASSWORD: example-password
      CACHE_ENABLED: 'true'
      CACHE_AUTO_PURGE: 'true'
      CACHE_STORE: redis
      REDIS: redis://cache:6379
      # Without a licence key, Directus 12 ignores this setting and tries to send a report when it starts.
      TELEMETRY: 'false'
    # Docker still resolves the other services, but no outside name, so that report is never sent.
    dns: 127.0.0.1
    volumes: ['uploads:/directus/uploads', 'extensions:/directus/extensions']
    depends_on:
      database: { condition: service_healthy }
      cache: { condition: service_healthy }
  database:
    image: sweep-apps/directus-db
    pull_policy: never
    volumes: ['database:/var/lib/postgresql/data']
    healthcheck:
      test: [CMD, pg_isready, --host=localhost, --username=directus]
      interval: 10s
      timeout: 5s
      retries: 5
      start_interval: 1s
      start_period: 30s
  cache:
    image: sweep-apps/redis
    pull_policy: never
    volumes: ['cache:/data']
    healthcheck:
      test: [CMD-SHELL, '[ "$$(redis-cli ping)" = PONG ]']
      interval: 10s
      timeout: 5s
      retries: 5
      start_interval: 1s
      start_period: 30s
volumes: { uploads: {}, extensions: {}, database: {}, cache: {} }
