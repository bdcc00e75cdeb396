/** A start that a fault has held back works on the oldest supported Compose and on the current one. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { checkProgram, needs } from '../../chaos/test/support/requirements.ts';
import { lab } from '../../chaos/test/targets/lab.ts';
import { createDockerConfig } from '../support/compose-versions.ts';

const FILES = {
  'compose.yml': `
    x-service: &service
      image: aethel/faults:1
      init: true
      configs: [server]
      secrets: [port]
      command: [node, /server]
    services:
      db: { <<: *service, hostname: db }
      app:
        <<: *service
        depends_on: { db: { condition: service_started }, debugger: { condition: service_started, required: false } }
      agent: { <<: *service, network_mode: 'service:report', command: [sh, -c, 'cat /server && sleep 600'] }
      seed: { <<: *service, command: [cat, /server], depends_on: [app] }
      report:
        <<: *service
        depends_on: { seed: { condition: service_completed_successfully } }
      debugger: { image: aethel/faults:1, profiles: [debug] }
    configs:
      server:
        content: |
          const port = Number(require('fs').readFileSync('/run/secrets/port'));
          require('http').createServer(async (_, response) => {
            if (require('os').hostname() !== 'db') await fetch('http://db:8080').catch(() => response.writeHead(503));
            response.end();
          }).listen(port);
    secrets: { port: { environment: SERVER_PORT } }`,
  'ports.env': 'SERVER_PORT=8080',
  'target.yml': `
    name: inline
    compose: [compose.yml]
    env-files: [ports.env]
    services:
      app: { replicas: 2, ports: { http: 8080 } }
      report: { ports: { http: 8080 } }
      db: { ports: { db: 8080 } }
      agent: {}
    clients: { port: http }
    steady: { http: GET / }`,
  'scenario.yml': `
    name: late
    steps:
      - { start-up: app, late: db, by: 1s }
      - { latency: db, by: 10ms, for: 3s }`,
};

needs(checkProgram('micromamba')).it.each(['oldest', 'current'] as const)(
  'gives every service its inline config and secret with the %s Compose',
  async (version) => {
    const project = newDirectory();
    for (const [name, text] of Object.entries(FILES)) writeFileSync(path.join(project, name), text);

    const args = ['run', path.join(project, 'scenario.yml'), '--target', path.join(project, 'target.yml')];
    const output = await lab(0, args, { DOCKER_CONFIG: createDockerConfig(version) });

    expect(output).toContain('PASS');
  },
);
