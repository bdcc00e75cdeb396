/** `Expect: 100-continue`: the node asks for a body only if the headers leave the answer open. */
import { once } from 'node:events';
import { request as plainRequest, type IncomingMessage } from 'node:http';
import { request as tlsRequest } from 'node:https';
import { apiServer } from '../../../test/support/api-server.ts';
import { FakeLattice } from '../../../test/support/fake-lattice.ts';
import { throwAwayCa, type ThrowAwayCa } from '../../../chaos/test/support/throw-away-ca.ts';
import { OPENSSL } from '../../../chaos/test/support/requirements.ts';

const TOKEN = 'a-token-b7c2e9d4';
const KEY = '/api/lattice/state/k';
const WRITES = [
  ['PUT', KEY, { value: 1 }],
  ['POST', '/api/lattice/entry', { key: 'k', value: 1 }],
  ['POST', '/api/lattice/state', { entries: [{ key: 'k', value: 1 }] }],
  ['POST', '/api/lattice/delete-prefix', { prefix: 'k' }],
] as const;
const OPERATIONS = ['members', 'restores', 'audit/gaps'].map(
  (path) => ['POST', `/api/lattice/${path}`] as const,
);

describe.each(OPENSSL.isMet ? ['http', 'https'] : ['http'])('over %s', (scheme) => {
  const server = apiServer({ api: new FakeLattice() }, { apiToken: TOKEN });
  let ca: ThrowAwayCa | null = null;
  beforeAll(async () => {
    if (scheme === 'https') {
      ca = throwAwayCa(['IP:127.0.0.1']);
      await server.enableTls({
        cert: Buffer.from(ca.server.cert),
        key: Buffer.from(ca.server.key),
        clientCa: null,
      });
    }
    await server.listen();
  });
  afterAll(async () => {
    await server.close();
    ca?.end();
  });

  it.each(WRITES)('%s %s asks for a body that it will use', async (method, path, body) => {
    expect(await statuses(method, path, {}, body)).toEqual([100, method === 'PUT' ? 201 : 200]);
  });

  it.each([...WRITES.map(([method, path]) => [method, path] as const), ...OPERATIONS])(
    '%s %s refuses by the headers alone',
    async (method, path) => {
      expect(await statuses(method, path, { Authorization: 'Bearer wrong' })).toEqual([401]);
      expect(await statuses(method, path, { 'Content-Length': '2000000' })).toEqual([413]);
      expect(await statuses(method, path, { 'Content-Type': 'text/plain' })).toEqual([415]);
      expect(await statuses(method, path, { 'Content-Encoding': 'gzip' })).toEqual([415]);
      expect(await statuses(method, `${path}?unknown=1`, {})).toEqual([400]);
      expect(await statuses('PATCH', path, {})).toEqual([405]);
      expect(await statuses(method, `/nowhere${path}`, {})).toEqual([404]);
    },
  );

  it.each(WRITES)('%s %s refuses a malformed header of its own', async (method, path, body) => {
    for (const name of ['Aethel-Deadline', 'Aethel-Require', 'Aethel-Session', 'Idempotency-Key', 'If-Match'])
      expect([name, await statuses(method, path, { [name]: 'not valid' }, body)]).toEqual([name, [400]]);
  });

  async function statuses(method: string, path: string, more: object, body: object = {}): Promise<unknown[]> {
    const text = JSON.stringify(body);
    const headers = {
      Authorization: `Bearer ${TOKEN}`,
      'Content-Type': 'application/json',
      'Content-Length': text.length,
      Expect: '100-continue',
      ...more,
    };
    const options = { host: '127.0.0.1', port: server.port, method, path, headers, agent: false };
    const request = ca === null ? plainRequest(options) : tlsRequest({ ...options, ca: ca.pem });
    const seen: unknown[] = [];
    request.on('continue', () => seen.push(100) && request.end(text));
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    request.on('error', () => undefined).destroy();
    return [...seen, response.statusCode];
  }
});
