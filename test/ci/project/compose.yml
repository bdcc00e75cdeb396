# The smallest project that the lab can break: a web server on the image of the test's runner.
services:
  web:
    image: ${RUNNER_IMAGE}
    init: true
    command: [node, -e, "require('http').createServer((_, answer) => answer.end('ok')).listen(80)"]
