/** The HTTP lung makes progress with a slow name server and on a thin line (case Q07). */
import type { LookupAddress } from 'node:dns';
import { HandClock } from '../../../test/support/hand-clock.ts';
import {
  eventsOf,
  eventually,
  nodeId,
  ROOT_A,
  ROOT_B,
  World,
  type TestLung,
} from '../../../test/support/http-lung-world.ts';
import { forwardProxy } from '../../test/support/forward-proxy.ts';
import { startPortForwarder } from '../../test/support/port-forwarder.ts';

const PEER = nodeId(2);
const LOOPBACK: readonly LookupAddress[] = [{ address: '127.0.0.1', family: 4 }];
/** The base time of each step. Every slow step in these tests takes several times as long. */
const TIMEOUT_MS = 400;
const SLOW_LOOKUP_MS = 1_500;

let world: World;
const cleanUps: (() => Promise<void> | void)[] = [];
beforeEach(() => {
  world = new World();
});
afterEach(async () => {
  await world.end();
  for (const cleanUp of cleanUps.splice(0)) await cleanUp();
});

describe('with a slow name server', () => {
  it.each(['the member', 'the proxy'])(
    'resolves %s, and reconnects while DNS is silent',
    async (slowHost) => {
      const server = await world.server();
      const proxy = await forwardProxy();
      cleanUps.push(proxy.end);
      const proxyUrl = slowHost === 'the proxy' ? proxy.url.replace('127.0.0.1', 'proxy.test') : null;

      let lookupCount = 0;
      const lookUpHost = (): Promise<readonly LookupAddress[]> => {
        lookupCount += 1;
        const isFirstLookup = lookupCount === 1;
        return new Promise((resolve) => isFirstLookup && setTimeout(resolve, SLOW_LOOKUP_MS, LOOPBACK));
      };
      const { lung, events, warnings } = await world.lung({
        urls: [server.url.replace('127.0.0.1', 'member.test')],
        proxies: { http: proxyUrl, https: null, exempt: [] },
        responseTimeoutMs: TIMEOUT_MS,
        lookUpHost,
      });
      await eventually(() => eventsOf(events, 'peer-seen')[0]);
      expect(warnings).toEqual([expect.stringContaining('DNS')]);

      lung.perform({ type: 'reset', peer: PEER });
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 0 });
      await eventually(() => eventsOf(events, 'peer-seen')[1]);
      expect(lookupCount).toBe(2);
    },
  );
});

it.each([
  ['dns', 'http://missing.test'],
  ['connect', 'http://127.0.0.1:1'],
  ['tls', 'https://member.test:PORT'],
  ['authentication', 'http://member.test:PORT/wrong-path'],
])('names the step %s for a failing address', async (step, urlPattern) => {
  const server = await world.server();
  const url = urlPattern.replace('PORT', new URL(server.url).port);
  const notFound = Object.assign(new Error('getaddrinfo ENOTFOUND'), { code: 'ENOTFOUND' });
  const lookUpHost = (host: string) =>
    host === 'member.test' ? Promise.resolve(LOOPBACK) : Promise.reject(notFound);

  const { lung } = await world.lung({ urls: [url], lookUpHost });

  expect(await eventually(() => lung.listAddressFailures()[0])).toMatchObject({ address: url, step });
});

describe('on a thin line', () => {
  it.each([
    ['sends', 200_000, 1],
    ['receives', 1, 200_000],
  ])('%s a message that takes five times the timeout', async (_direction, requestBytes, responseBytes) => {
    const { lung, events } = await connectOverThinLine(responseBytes, 100_000);

    sendRequest({ lung }, 1, requestBytes);

    const outcome = await eventually(
      () => eventsOf(events, 'response-received')[0] ?? eventsOf(events, 'request-failed')[0],
    );
    expect(outcome.type).toBe('response-received');
  });

  it('gives up on a response that arrives below the minimum rate', async () => {
    const { lung, events } = await connectOverThinLine(200_000, 1_000);

    sendRequest({ lung }, 1, 1);

    expect(await eventually(() => eventsOf(events, 'request-failed')[0])).toMatchObject({
      reason: 'timeout',
    });
  });

  it('keeps at most four transfers open', async () => {
    const { lung, events } = await connectOverThinLine(200_000, 100_000);

    for (let exchange = 1; exchange <= 20; exchange += 1) sendRequest({ lung }, exchange, 1);

    await eventually(
      () => eventsOf(events, 'response-received').length + eventsOf(events, 'request-failed').length === 20,
    );
    expect(eventsOf(events, 'response-received')).toHaveLength(4);
  });
});

it('frees the places of cancelled transfers', async () => {
  const server = await world.server();
  server.onAsked = () => undefined;
  const { lung, events } = await world.lung({ urls: [server.url] });
  await eventually(() => eventsOf(events, 'peer-seen')[0]);

  for (let exchange = 1; exchange <= 6; exchange += 1) {
    lung.perform({ type: 'send-request', peer: PEER, exchange, bytes: Uint8Array.of(1), timeoutMs: 60_000 });
    const request = await eventually(() => eventsOf(server.events, 'request-received')[exchange - 1]);
    lung.perform({ type: 'cancel-request', exchange });
    await eventually(() => request.isRequesterWaiting?.() === false);
  }

  expect(eventsOf(events, 'request-failed')).toEqual([]);
});

it('gives up on a silent upload although the member responds to polls, and waits longer for the next', async () => {
  const clock = new HandClock();
  const server = await world.server();
  server.onAsked = () => undefined;
  const { lung, events } = await world.lung({ urls: [server.url], clock });
  await eventually(() => eventsOf(events, 'peer-seen')[0]);

  const uploadFor12Seconds = async (exchange: number) => {
    sendRequest({ lung }, exchange, 300_000);
    const request = await eventually(() => eventsOf(server.events, 'request-received')[exchange - 1]);
    for (let second = 0; second < 12; second += 1) {
      const seenCount = eventsOf(events, 'peer-seen').length;
      lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: 0 });
      await eventually(() => eventsOf(events, 'peer-seen')[seenCount]);
      clock.pass(1_000);
    }
    return request;
  };

  await uploadFor12Seconds(1);
  expect(await eventually(() => eventsOf(events, 'request-failed')[0])).toMatchObject({ reason: 'timeout' });

  const repetition = await uploadFor12Seconds(2);
  repetition.respond(Uint8Array.of(1));
  expect(await eventually(() => eventsOf(events, 'response-received')[0])).toMatchObject({ exchange: 2 });
});

it('keeps its allowance for a slow member when a long poll ends early', async () => {
  const clock = new HandClock();
  const server = await world.server();
  const slowProxyUrl = await world.proxy(server.url, (response) => {
    clock.pass(delayMs);
    return response;
  });
  let delayMs = 0;
  const { lung, events } = await world.lung({ urls: [slowProxyUrl], clock });
  await eventually(() => eventsOf(events, 'peer-seen')[0]);
  server.root = ROOT_B;

  // The first poll raises the allowance above the base time of 1 s, and the last poll needs that allowance.
  const polls = [
    { delayMs: 900, waitMs: 0 },
    { delayMs: 1_500, waitMs: 2_000 },
    { delayMs: 1_500, waitMs: 0 },
  ];
  for (const poll of polls) {
    const eventCount = events.length;
    delayMs = poll.delayMs;
    lung.perform({ type: 'poll', peer: PEER, root: ROOT_A, waitMs: poll.waitMs });
    expect(await eventually(() => events[eventCount])).toMatchObject({ type: 'peer-seen' });
  }
});

async function connectOverThinLine(responseBytes: number, bytesPerSecond: number): Promise<TestLung> {
  const server = await world.server();
  server.onAsked = ({ respond }) => respond(new Uint8Array(responseBytes));
  const line = await startPortForwarder(Number(new URL(server.url).port));
  cleanUps.push(line.close);

  const testLung = await world.lung({ urls: [`http://127.0.0.1:${line.port}`] });
  await eventually(() => eventsOf(testLung.events, 'peer-seen')[0]);
  line.bytesPerSecond = bytesPerSecond;
  return testLung;
}

function sendRequest({ lung }: Pick<TestLung, 'lung'>, exchange: number, byteCount: number): void {
  lung.perform({
    type: 'send-request',
    peer: PEER,
    exchange,
    bytes: new Uint8Array(byteCount),
    timeoutMs: TIMEOUT_MS,
  });
}
