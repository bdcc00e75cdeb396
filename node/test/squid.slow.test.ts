/** Real nodes reach each other through the CONNECT tunnels of a real Squid. Skipped where Squid is not installed. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { freePort, startedNode, until, type NodeProcess } from '../../test/support/node-process.ts';
import { talk } from '../../test/support/talk.ts';
import { throwAwayCa } from '../../chaos/test/support/throw-away-ca.ts';
import { needs, OPENSSL } from '../../chaos/test/support/requirements.ts';

const BUDGET_MS = 30_000;
/** Loopback URLs bypass a proxy. Only Squid can resolve this name, so there is no way around it. */
const NAME = 'member.test';
const PATH = `${process.env['PATH']}:/usr/sbin`;
const hasSquid = spawnSync('squid', ['-v'], { env: { PATH } }).status === 0;

const nodes: NodeProcess[] = [];
const ends: (() => Promise<void> | void)[] = [];
afterEach(async () => {
  await Promise.all(nodes.splice(0).map(async (node) => node.close()));
  for (const end of ends.splice(0)) await end();
});

needs({ description: 'squid', isMet: hasSquid }, OPENSSL).it(
  'writes travel in both directions through Squid',
  async () => {
    const ca = throwAwayCa([`DNS:${NAME}`]);
    ends.push(ca.end);
    const pem = join(newDirectory(), 'node.pem');
    writeFileSync(pem, ca.server.key + ca.server.cert, { mode: 0o600 });
    const behind = await startedNode(nodes, { AETHEL_TLS_CERT_FILE: pem, AETHEL_TLS_KEY_FILE: pem });
    const { port } = new URL(behind.url);
    const asker = await startedNode(nodes, {
      AETHEL_LATTICE_NODES: `https://${NAME}:${port}`,
      HTTPS_PROXY: await startedSquid(port),
      NODE_EXTRA_CA_CERTS: ca.file,
    });

    for (const [key, from, to] of [
      ['there', asker, behind],
      ['back', behind, asker],
    ] as const) {
      const path = `/api/lattice/state/${key}`;
      const headers = { 'content-type': 'application/json' };
      const written = await fetch(from.url + path, { method: 'PUT', headers, body: '{"value":1}' });
      expect(written.status).toBe(201);
      await until(async () => ((await talk(to.url + path)).status === 200 ? true : null), nodes, BUDGET_MS);
    }
  },
  5 * BUDGET_MS,
);

/**
 * One process without helpers, disk cache or log files. It gets SIGTERM, so that it removes its shared memory.
 *
 * @param memberPort the only port to which it opens tunnels; it refuses all other requests
 * @returns its URL
 */
async function startedSquid(memberPort: string): Promise<string> {
  const port = await freePort();
  // Squid gives up root before it reads the hosts, and only root may enter the directory of the test run.
  const directory = mkdtempSync('/tmp/aethel-squid-');
  const hosts = join(directory, 'hosts');
  const config = join(directory, 'squid.conf');
  writeFileSync(hosts, `127.0.0.1 ${NAME}\n`);
  const lines = [
    `http_port 127.0.0.1:${port}`,
    `hosts_file ${hosts}`,
    'dns_nameservers 127.0.0.1',
    'visible_hostname squid.test',
    `acl member port ${memberPort}`,
    'acl tunnel method CONNECT',
    'http_access allow tunnel member',
    'http_access deny all',
    'pid_filename none',
    'access_log none',
    'cache_log /dev/null',
    'pinger_enable off',
    'shutdown_lifetime 0 seconds',
  ];
  writeFileSync(config, `${lines.join('\n')}\n`);
  chmodSync(directory, 0o755);
  const squid = spawn('squid', ['-N', '-d', '1', '-n', `test${port}`, '-f', config], { env: { PATH } });
  let output = '';
  squid.stderr.on('data', (chunk: Buffer) => {
    output += chunk.toString();
  });
  const exited = once(squid, 'exit');
  ends.push(async () => {
    squid.kill('SIGTERM');
    await exited;
    rmSync(directory, { recursive: true, force: true });
  });
  await until(async () => /Accepting HTTP|FATAL/.exec(output), [], BUDGET_MS);
  expect(output).not.toMatch(/FATAL|hosts: /);
  return `http://127.0.0.1:${port}`;
}
