/** Whatever is wrong with a file that a reload reads, the node keeps all of its old settings and says so. */
import { execFileSync } from 'node:child_process';
import { randomBytes, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { renameSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { join } from 'node:path';
import { useClosables } from '../../test/support/closables.ts';
import { expectDegraded, untilMended } from './support/degraded.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { freePort, NodeProcess } from '../../test/support/node-process.ts';
import { throwAwayCa } from '../../chaos/test/support/throw-away-ca.ts';
import { needs, OPENSSL, SIGNALS } from '../../chaos/test/support/requirements.ts';

const BUDGET_MS = 20_000;
const nodes = useClosables<NodeProcess>();
type Spoil = (good: string) => string | Buffer;

needs(OPENSSL, SIGNALS).describe('a reload', () => {
  it.each<[string, string, Spoil]>([
    ['half a chain', 'TLS_CERT', (good) => good + good.slice(0, 300)],
    ['a chain that ends in its first line', 'TLS_CERT', (good) => `${good}---`],
    ['a key that is too short', 'TLS_CERT', () => selfSigned('rsa:512')],
    ['a curve that TLS 1.3 lacks', 'TLS_CERT', () => selfSigned('ec -pkeyopt ec_paramgen_curve:secp256k1')],
    ['half a second authority', 'TLS_CLIENT_CA', (good) => good + good.slice(0, 300)],
    ['an authority in DER', 'TLS_CLIENT_CA', (good) => new X509Certificate(good).raw],
    ['half a cluster key', 'CLUSTER_KEY', () => randomBytes(20).toString('hex')],
    ['half a list of tokens', 'API_TOKENS', (good) => good.slice(0, 12)],
    ['a huge file', 'API_TOKENS', (good) => good.padEnd(20_000_000)],
  ])(
    'refuses %s, and `config check` names it',
    async (_what, file, spoil) => {
      const { node, env, replace, expectRefusal } = await started();
      replace(file, spoil);
      replace('API_TOKEN', () => randomBytes(32).toString('hex'));
      node.kill('SIGHUP');
      await expectRefusal(file);
      const check = new NodeProcess();
      nodes.push(check);
      check.start(env, ['config', 'check']);
      await check.says(`  AETHEL_${file}_FILE: `, BUDGET_MS);
      // A node may start with a short key, so that is only a warning.
      expect(await check.ended(BUDGET_MS)).toBe(file === 'CLUSTER_KEY' ? 0 : 2);
    },
    4 * BUDGET_MS,
  );

  it(
    'does not wait for a pipe',
    async () => {
      const { node, dir, expectRefusal } = await started();
      execFileSync('mkfifo', ['-m', '600', join(dir, 'pipe')]);
      renameSync(join(dir, 'pipe'), join(dir, 'API_TOKEN'));
      node.kill('SIGHUP');
      await expectRefusal('API_TOKEN');
    },
    4 * BUDGET_MS,
  );

  it(
    'keeps a secret that came through a pipe at the start',
    async () => {
      const { node } = await started([
        'bash',
        '-c',
        'AETHEL_API_TOKEN_FILE=<(cat "$AETHEL_API_TOKEN_FILE") exec "$@"',
        '-',
      ]);
      node.kill('SIGHUP');
      await node.says('Reloaded  changed=[]', BUDGET_MS);
    },
    4 * BUDGET_MS,
  );

  it(
    'refuses half of the token in use, and the node warns until the file is whole',
    async () => {
      const one = await started();
      one.replace('API_TOKEN', (good) => good.slice(0, 40));
      await one.expectRefusal('API_TOKEN');
      await expectDegraded(
        { ...one, env: {} },
        'reload',
        /old settings remain in effect: AETHEL_API_TOKEN_FILE/,
      );
      one.replace('API_TOKEN', (good) => good);
      await untilMended(one, 'reload');
    },
    6 * BUDGET_MS,
  );
});

/** A node that has all its secrets in files. */
async function started(through: readonly string[] = []) {
  const { pem: ca, server } = throwAwayCa(['IP:127.0.0.1'], 30);
  const dir = newDirectory();
  const port = await freePort();
  const token = randomBytes(32).toString('hex');
  const files: Readonly<Record<string, string>> = {
    TLS_CERT: server.cert + server.key,
    TLS_CLIENT_CA: ca,
    CLUSTER_KEY: randomBytes(32).toString('hex'),
    API_TOKEN: token,
    API_TOKENS: '{"version":1,"tokens":[]}',
  };
  const replace = (file: string, spoil: Spoil): void =>
    writeFileSync(join(dir, file), spoil(files[file] ?? ''), { mode: 0o600 });
  for (const file of Object.keys(files)) replace(file, (good) => good);
  const stateDir = join(dir, 'state');
  const env = {
    ...Object.fromEntries(Object.keys(files).map((file) => [`AETHEL_${file}_FILE`, join(dir, file)])),
    AETHEL_TLS_KEY_FILE: join(dir, 'TLS_CERT'),
    AETHEL_STATE_DIR: stateDir,
    AETHEL_HTTP_PORT: String(port),
    AETHEL_P2P_ENABLED: 'false',
    AETHEL_API_READS: 'open',
  };
  const node = new NodeProcess();
  nodes.push(node);
  node.start(env, [], through);
  await node.says('LATTICE READY', BUDGET_MS);
  const expectRefusal = async (file: string): Promise<void> => {
    await node.says('Reload', BUDGET_MS);
    expect(node.output).toMatch(new RegExp(`error .*Reload failed.*AETHEL_${file}_FILE`));
    const options = { ca, ...server, agent: false, headers: { authorization: `Bearer ${token}` } };
    const [response] = (await once(
      get(`https://127.0.0.1:${port}/api/lattice/backup`, options),
      'response',
    )) as [IncomingMessage];
    await response.toArray();
    expect(response.statusCode).toBe(200);
    expect(node.output).not.toContain('Reloaded');
  };
  return { node, env, dir, stateDir, url: `http://127.0.0.1:${port}`, replace, expectRefusal };
}

function selfSigned(key: string): Buffer {
  const line = `req -x509 -newkey ${key} -nodes -subj /CN=odd -keyout -`;
  return execFileSync('openssl', line.split(' '), { stdio: 'pipe' });
}
