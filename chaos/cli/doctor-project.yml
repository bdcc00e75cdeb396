# The compose project on which `doctor` tries each kind of fault. Its replicas give every fault something to act on:
# they respond to HTTP requests, send requests to each other, and flush a file.
services:
  server:
    image: ${AETHEL_FAULTS_IMAGE:-aethel/faults:1}
    pull_policy: never
    init: true
    restart: unless-stopped
    volumes: [/var/lib/doctor]
    command:
      - node
      - --eval
      - |
        const dns = require('node:dns');
        const fs = require('node:fs');
        const http = require('node:http');

        http.createServer((request, response) => response.end('ok')).listen(8000);

        setInterval(() => {
          dns.resolve4('server', (error, addresses = []) => {
            for (const host of addresses) {
              const request = http.get({ host, port: 8000, agent: false, signal: AbortSignal.timeout(1000) });
              request.on('response', (response) => response.resume()).on('error', () => undefined);
            }
          });
        }, 100);

        // The example of the fault `syscall` waits for a flush of a file with such a path.
        fs.mkdirSync('/var/lib/doctor/data/store', { recursive: true });
        const file = fs.openSync('/var/lib/doctor/data/store/time.mdb', 'a');
        const appendTime = () => fs.write(file, Date.now() + '\n', () => fs.fdatasync(file, () => undefined));
        appendTime();
        setInterval(appendTime, 100);
