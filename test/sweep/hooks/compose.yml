# A project that works only if Compose has given it its inline files and has run its hooks. The test runs a copy of this
# folder, whose data/ every service and hook writes to.
x-service: &service
  image: aethel/faults:1
  pull_policy: never
  init: true
  volumes: ['./service.cjs:/service.cjs:ro', './data:/data']
  tmpfs: [/tmp]
  configs: [schema]
  secrets: [token]
  post_start:
    - command: [sh, -c, 'echo $$HOOK >>/data/log && touch hook-ran']
      environment: { HOOK: post_start }
      working_dir: /tmp
  pre_stop: [{ command: [sh, -c, 'echo pre_stop >>/data/log'] }]
services:
  db:
    <<: *service
    command: [node, /service.cjs, db]
    healthcheck:
      { test: [CMD, bash, -c, ': </dev/tcp/127.0.0.1/8080'], start_period: 30s, start_interval: 300ms }
    pre_start: [{ command: [sh, -c, 'echo pre_start >>/data/log && touch /data/db-migrated'] }]
  app:
    <<: *service
    image: aethel-test/hooks-app
    build: { dockerfile_inline: "FROM aethel/faults:1\nRUN touch /built" }
    pull_policy: build
    command: [node, /service.cjs, app]
    depends_on:
      db: { condition: service_healthy }
      debugger: { condition: service_started, required: false }
    # The migration fails while the database is down.
    pre_start: [{ command: [bash, -c, '[ -e /built ] && : </dev/tcp/db/8080 && touch /data/app-migrated'] }]
  debugger: { image: aethel/faults:1, profiles: [debug] }
configs: { schema: { content: 'price in $$' } }
secrets: { token: { environment: HOOKS_TOKEN } }
