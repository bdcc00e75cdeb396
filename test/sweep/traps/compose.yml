# Two servers that write a file with a secret in its name. One is traced already, so no other tracer may attach.
x-app: &app
  image: aethel/faults:1
  pull_policy: never
  init: true
  user: '1000'
  secrets: [token]
  volumes: ['./app.cjs:/app.cjs:ro']
services:
  app: { <<: *app, entrypoint: [node, /app.cjs] }
  traced: { <<: *app, entrypoint: [strace, -f, -o, /dev/null, node, /app.cjs] }
secrets: { token: { file: token.txt } }
