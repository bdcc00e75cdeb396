/** A node with a certificate, which is replaced while it runs; and one that knows its clients by theirs. */
import { execFileSync, spawnSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { useClosables } from '../../test/support/closables.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { startedNode, until, type NodeProcess } from '../../test/support/node-process.ts';
import { throwAwayCa, type ThrowAwayCa } from '../../chaos/test/support/throw-away-ca.ts';
import { needs, OPENSSL } from '../../chaos/test/support/requirements.ts';

const MAIN = fileURLToPath(new URL('../../node/main.ts', import.meta.url));
const BUDGET_MS = 60_000;
const nodes = useClosables<NodeProcess>();

needs(OPENSSL).it(
  'a running node takes its next certificate from the same files',
  async () => {
    const dir = newDirectory();
    const cert = join(dir, 'cert.pem');
    const key = join(dir, 'key.pem');
    const first = throwAwayCa(['IP:127.0.0.1']);
    const second = throwAwayCa(['IP:127.0.0.1']);
    const install = ({ server }: ThrowAwayCa): void => {
      writeFileSync(key, server.key, { mode: 0o600 });
      writeFileSync(cert, server.cert);
    };
    install(first);
    const { url } = await startedNode(nodes, { AETHEL_TLS_CERT_FILE: cert, AETHEL_TLS_KEY_FILE: key });
    const port = Number(new URL(url).port);
    expect(await shownAt(port)).toBe(fingerprintOf(first));
    install(second);
    await until(
      async () => ((await shownAt(port)) === fingerprintOf(second) ? true : null),
      nodes,
      BUDGET_MS,
    );
  },
  2 * BUDGET_MS,
);

it(
  'tls init, tls client and token add give a client its roles by its certificate',
  async () => {
    const dir = newDirectory();
    const aethel = (line: string): string =>
      execFileSync(process.execPath, [MAIN, ...line.split(' ')], { cwd: dir, encoding: 'utf8' });
    aethel('tls init --authority ours --out tls');
    aethel('tls init --authority theirs --out elsewhere');
    const ca = readFileSync(join(dir, 'tls/ca.pem'), 'utf8');
    const [billing, nobody, forged] = [
      'billing --authority ours',
      'nobody --authority ours',
      'billing --authority theirs',
    ].map((words) => aethel(`tls client ${words}`));
    aethel('tls init lattice.example --authority ours --out tls');
    aethel('token add billing write:bills/ --certificate --file tokens');
    const own = join(dir, 'tls/node.pem');
    const { url } = await startedNode(nodes, {
      AETHEL_TLS_CERT_FILE: own,
      AETHEL_TLS_KEY_FILE: own,
      AETHEL_TLS_CLIENT_CA_FILE: join(dir, 'tls/ca.pem'),
      AETHEL_API_TOKENS_FILE: join(dir, 'tokens'),
      AETHEL_API_TOKEN: 'J8kq2vXw7RtY4mNp9ZcL',
      AETHEL_API_READS: 'open',
    });
    const put = async (
      pem: string | undefined,
      key: string,
      more: object = {},
    ): Promise<number | undefined> => {
      const headers = { 'content-type': 'application/json', ...more };
      const options = {
        method: 'PUT',
        headers,
        ca,
        cert: pem,
        key: pem,
        servername: 'lattice.example',
        agent: false,
      };
      const asked = request(`${url.replace('http:', 'https:')}/api/lattice/state/${key}`, options).end(
        '{"value":1}',
      );
      const [response] = (await once(asked, 'response')) as [IncomingMessage];
      return response.resume().statusCode;
    };
    expect(await put(billing, 'bills%2F1')).toBe(201);
    expect(await put(billing, 'salaries')).toBe(403);
    expect(await put(nobody, 'bills%2F2')).toBe(401);
    expect(await put(billing, 'bills%2F2', { origin: 'https://evil.example' })).toBe(401);
    const named = { host: 'lattice.example', origin: 'https://lattice.example' };
    expect(await put(billing, 'bills%2F2', named)).toBe(401);
    expect(await put(billing, 'bills%2F2', { authorization: 'Bearer CN=billing' })).toBe(401);
    const refused = /certificate|unknown ca|ECONNRESET|hang up/;
    await expect(put(forged, 'bills%2F2')).rejects.toThrow(refused);
    await expect(put(readFileSync(own, 'utf8'), 'bills%2F2')).rejects.toThrow(refused);
    aethel('token revoke billing --file tokens');
    await until(async () => ((await put(billing, 'bills%2F1')) === 401 ? true : null), nodes, BUDGET_MS);
  },
  3 * BUDGET_MS,
);

it(
  'commands reach a node that requires client certificates, and say what they lack',
  async () => {
    const cwd = newDirectory();
    const aethel = (line: string) =>
      spawnSync(process.execPath, [process.env['BUILT_NODE'] ?? MAIN, ...line.split(' ')], {
        cwd,
        encoding: 'utf8',
        timeout: BUDGET_MS,
      });
    for (const name of ['ours', 'theirs']) {
      aethel(`tls init --authority ${name} --out ${name}`);
      writeFileSync(join(cwd, `${name}.pem`), aethel(`tls client admin --authority ${name}`).stdout);
    }
    aethel('token add admin write operate --certificate --file tokens');
    const { url } = await startedNode(nodes, {
      AETHEL_TLS_CERT_FILE: join(cwd, 'ours/node.pem'),
      AETHEL_TLS_KEY_FILE: join(cwd, 'ours/node.pem'),
      AETHEL_TLS_CLIENT_CA_FILE: join(cwd, 'ours/ca.pem'),
      AETHEL_API_TOKENS_FILE: join(cwd, 'tokens'),
      AETHEL_API_TOKEN: 'J8kq2vXw7RtY4mNp9ZcL',
      AETHEL_API_READS: 'open',
    });
    const at = `--at ${url.replace('http:', 'https:')}`;
    const trusting = `${at} --ca-file ours/ca.pem`;
    for (const [line, status, advice] of [
      [`status ${trusting}`, 6, /requires a client certificate.*--cert-file/],
      [`backup copy ${trusting}`, 6, /^aethel: [^\n]*--cert-file[^\n]*\n$/],
      [`watch ${trusting}`, 6, /--cert-file/],
      [`status ${at}`, 2, /not trusted.*--ca-file/],
      [`backup copy ${at}`, 2, /^aethel: [^\n]*--ca-file[^\n]*\n$/],
      [
        `status ${trusting} --cert-file theirs.pem`,
        5,
        /client certificate.*an authority that the node does not trust/,
      ],
      [`status ${trusting} --cert-file ours/ca.pem`, 2, /--cert-file: .*private key/],
      [`status ${trusting} --cert-file absent.pem`, 3, /--cert-file: /],
      [`status ${at} --ca-file tokens`, 2, /--ca-file: .*certificate/],
    ] as const)
      expect({ line, ...aethel(line) }).toMatchObject({
        line,
        status,
        stderr: expect.stringMatching(advice),
      });
    expect(aethel(`put greeting hello ${trusting} --cert-file ours.pem`)).toMatchObject({ status: 0 });
    writeFileSync(join(cwd, '.env'), 'AETHEL_CLI_CA_FILE=ours/ca.pem\nAETHEL_CLI_CERT_FILE=ours.pem\n');
    expect(aethel(`backup copy ${at}`)).toMatchObject({ status: 0 });
    expect(aethel(`doctor ${at}`).stdout).toMatch(/^ok +node: the node is ready/);
    expect(aethel('verify copy').stdout).toContain('valid: 1 keys');
  },
  3 * BUDGET_MS,
);

function fingerprintOf({ server }: ThrowAwayCa): string {
  return new X509Certificate(server.cert).fingerprint256;
}

async function shownAt(port: number): Promise<string> {
  // Which certificate it is, is the question.
  const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
  await once(socket, 'secureConnect');
  const { fingerprint256 } = socket.getPeerCertificate();
  socket.destroy();
  return fingerprint256;
}
