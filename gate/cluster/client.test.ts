import http from 'node:http';
import type { AddressInfo } from 'node:net';
import { once } from 'node:events';
import { tryTestWrite } from './node-requests.ts';
import { HttpNodeClient, NodeUnreachableError } from './client.ts';
import { fetchFromNode } from './probe-fetch.ts';

const ROOT = 'e'.repeat(64);
const WRITTEN = { success: true, key: 'k', version: 'v', merkle_root: ROOT, acks: 1 };
const REFUSED = { success: false, type: 'urn:aethel:problem:x', title: 'x', status: 412, detail: 'not so' };

/** A node that answers every request in the same way. */
async function answering(answer: (response: http.ServerResponse) => void): Promise<http.Server> {
  const server = http.createServer((_, response) => answer(response));
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return server;
}

function json(status: number, body: unknown) {
  return (response: http.ServerResponse) =>
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
}

/** @param timeoutMs default: long enough on a busy machine for every answer that comes */
function clientOf(server: http.Server, timeoutMs = 10_000): HttpNodeClient {
  const { port } = server.address() as AddressInfo;
  return new HttpNodeClient(() => `http://127.0.0.1:${port}`, null, { timeoutMs });
}

it.each([
  ['storage', { isAccepted: false, response: 'info: 503 not so' }],
  ['healing', null],
  ['not-admitted', null],
  ['bad-clock', null],
  ['identity-in-use', null],
])(
  'takes the problem "%s" as evidence of a full disk only if the disk can cause it',
  async (code, expected) => {
    const server = await answering(json(503, { ...REFUSED, type: `urn:aethel:problem:${code}` }));
    const { port } = server.address() as AddressInfo;
    expect(await tryTestWrite({ url: `http://127.0.0.1:${port}`, apiToken: null }, 1)).toEqual(expected);
    server.close();
  },
);

it.each([
  { problems: ['request-timeout'], status: 200 },
  { problems: ['request-timeout', 'request-timeout'], status: 408 },
  { problems: ['too-late'], status: 408 },
])('repeats a probe once, and only if the node has not received it: %j', async ({ problems, status }) => {
  const responses = problems.map((slug) => json(408, { type: `urn:aethel:problem:${slug}` }));
  const server = await answering((response) => (responses.shift() ?? json(200, {}))(response));
  const { port } = server.address() as AddressInfo;
  expect((await fetchFromNode(`http://127.0.0.1:${port}`, {})).status).toBe(status);
  server.close();
});

describe('what a write came to', () => {
  it.each([
    ['ok', 'it is acknowledged as the contract says', json(201, WRITTEN)],
    ['fail', 'it is refused', json(412, REFUSED)],
    ['info', 'the node had trouble: it may have been written before', json(503, REFUSED)],
    ['fail', 'the node is starting', json(503, { ...REFUSED, type: 'urn:aethel:problem:starting' })],
    ['info', 'it is acknowledged in words that nobody understands', json(200, { fine: true })],
    ['info', 'the connection breaks', (response: http.ServerResponse) => response.destroy()],
  ] as const)('is %s when %s', async (outcome, _, answer) => {
    const server = await answering(answer);
    const client = clientOf(server);
    expect((await client.put('k', 1)).outcome).toBe(outcome);
    client.close();
    server.closeAllConnections();
    server.close();
  });

  it('is info when no answer comes in time', async () => {
    const server = await answering(() => undefined);
    const client = clientOf(server, 50);
    expect((await client.put('k', 1)).outcome).toBe('info');
    client.close();
    server.closeAllConnections();
    server.close();
  });

  it('is fail when nobody listens', async () => {
    const server = await answering(json(201, WRITTEN));
    const client = clientOf(server);
    server.close();
    await once(server, 'close');
    expect((await client.put('k', 1)).outcome).toBe('fail');
    client.close();
  });
});

describe('a read', () => {
  it('tells a key that is not there from a node that cannot say', async () => {
    const without = await answering(json(404, REFUSED));
    const broken = await answering(json(500, REFUSED));
    expect(await clientOf(without).get('k')).toBeNull();
    await expect(clientOf(broken).get('k')).rejects.toThrow(NodeUnreachableError);
    without.close();
    broken.close();
    without.closeAllConnections();
    broken.closeAllConnections();
  });

  it('tells of each failed try of the public client, but not of the notice of a node that is cut off', async () => {
    const refusal = (slug: string) => json(503, { type: `urn:aethel:problem:${slug}`, accepted: false });
    const answers = [refusal('cut-off'), refusal('starting'), json(200, { success: true, version: 'v' })];
    const server = await answering((response) => {
      if (answers.length === 3) response.setHeader('Aethel-Cut-Off', 'true');
      answers.shift()?.(response);
    });
    const failures: number[] = [];
    const store = clientOf(server).createKeyValueClient({
      onFailedAttempt: (status) => failures.push(status),
    });
    expect(await store.put('k', 1)).toMatchObject({ version: 'v' });
    expect(failures).toEqual([503]);
    server.close();
  });
});
