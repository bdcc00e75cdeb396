import { once } from 'node:events';
import { createServer } from 'node:http';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { HandClock } from '../../test/support/hand-clock.ts';
import { eventually } from '../test/support/http-client.ts';
import { testIdentity } from '../../test/support/records.ts';
import type { WriteOutcomeWithRoot } from '../ports.ts';
import { NO_PROXIES } from '../system/network/socket-pool.ts';
import { forwardProxy } from '../test/support/forward-proxy.ts';
import { Traces } from './traces.ts';

const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close().closeAllConnections();
});

it.each([200, 500])('does not read the endless answer %i of a receiver', async (status) => {
  const { traces, asked } = await traced(1);
  traces.recordWrite(answerOf(1), 0);
  const [, response] = await asked;
  // More than the buffers of both sockets hold.
  const bytesMax = 64 * 2 ** 20;
  const piece = Buffer.alloc(2 ** 20);
  let sent = 0;
  const pour = (): void => {
    sent += piece.length;
    if (sent < bytesMax)
      response.write(piece, (error) => {
        if (!error) pour();
      });
    else response.end();
  };
  response.statusCode = status;
  pour();
  await once(response, 'close');
  expect(sent).toBeLessThan(bytesMax);
});

it('gives up a receiver that answers one byte at a time', async () => {
  const { traces, clock, asked } = await traced(1);
  traces.recordWrite(answerOf(1), 0);
  const [, response] = await asked;
  const drip = setInterval(() => response.write(' '), 100);
  response.once('close', () => clearInterval(drip)).flushHeaders();
  clock.pass(5_000);
  await eventually(() => traces.failure !== null);
  expect(traces.failure).toBe('no complete response within 5000 ms');
});

it('warns when the receiver refuses the spans', async () => {
  const { traces, asked } = await traced(1);
  traces.recordWrite(answerOf(1), 0);
  (await asked)[1].writeHead(500).end();
  await eventually(() => traces.failure !== null);
  expect(traces.failure).toBe('Internal Server Error');
});

it("adds one span to the client's trace, however many records the request writes", async () => {
  const { traces, asked } = await traced(0);
  traces.handleRequestStart({
    headers: { traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01` },
  } as never);
  traces.recordWrite(answerOf(3), 0);
  const spans = [{ traceId: 'a'.repeat(32), links: [{}, {}, {}] }];
  expect(await json((await asked)[0])).toMatchObject({ resourceSpans: [{ scopeSpans: [{ spans }] }] });
});

it.each([
  ['http', 'POST http://collector.test:4318/v1/traces'],
  ['https', 'CONNECT collector.test:4318'],
])('exports to an %s:// URL through the proxy, and pauses after a refused login', async (scheme, request) => {
  const proxy = await forwardProxy();
  proxy.mood = 'wrong-password';
  const traces = new Traces(
    { clock: new HandClock() },
    {
      url: `${scheme}://collector.test:4318`,
      proxies: { ...NO_PROXIES, http: proxy.url, https: proxy.url },
      sampleRate: 1,
      nodeId: testIdentity(1).id,
      nodeName: 'a',
    },
  );

  try {
    traces.recordWrite(answerOf(1), 0);
    await eventually(() => traces.failure !== null);
    traces.recordWrite(answerOf(1), 0);
    await eventually(() => traces.failure?.includes('refused the login') === true);

    expect(proxy.asked).toEqual([request]);
  } finally {
    await proxy.end();
  }
});

async function traced(sampleRate: number) {
  const server = createServer().listen(0, '127.0.0.1');
  servers.push(server);
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const clock = new HandClock();

  const traces = new Traces({ clock }, { url, sampleRate, nodeId: testIdentity(1).id, nodeName: 'a' });
  const asked = once(server, 'request') as Promise<[IncomingMessage, ServerResponse]>;
  return { traces, clock, asked };
}

function answerOf(records: number): WriteOutcomeWithRoot {
  const written = Array.from({ length: records }, (_, i) => ({ version: String(i + 1).repeat(64) }));
  return { ok: true, written } as unknown as WriteOutcomeWithRoot;
}
