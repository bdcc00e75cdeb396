import { setImmediate } from 'node:timers/promises';
import { HandClock } from '../../../../test/support/hand-clock.ts';
import { eventsOf, eventually, nodeId, World } from '../../../../test/support/http-lung-world.ts';
import { SYNC_PATH } from '../member-protocol.ts';
import type { Pickup } from './pickup.ts';
import {
  BAD_GATEWAY,
  CARRIED_REQUEST_TIMEOUT_MS,
  REPLY_HEADER_BYTES,
  REQUEST_NUMBER_BYTES,
  ReverseChannel,
} from './reverse-channel.ts';

const MEMBER = nodeId(2);
const LIAR = nodeId(3);
/** With these options, the lung closes a channel after its first failed probe, and no probe times out. */
const SINGLE_PROBE_OPTIONS = { addressForgetMs: 0, responseTimeoutMs: 60_000 };

let world: World;
beforeEach(() => {
  world = new World();
});
afterEach(() => world.end());

it('opens channels up to their own limit, even if URLs have filled the registry', async () => {
  const { lung } = await world.lung({ urls: ['http://127.0.0.1:1', 'http://127.0.0.1:2'], maxEndpoints: 2 });

  const isOpened = [2, 3, 4].map((number) => lung.openReverseChannel(nodeId(number)) !== null);

  expect(isOpened).toEqual([true, true, false]);
});

it('links to the owner of a channel once the owner has responded to the probe', async () => {
  const server = await world.server({ self: MEMBER });
  const { lung, events } = await world.lung(SINGLE_PROBE_OPTIONS);
  const channel = lung.openReverseChannel(MEMBER) as ReverseChannel;

  // The first request is the handshake, and the second is the probe.
  await relayRequest(channel, server.url);
  await relayRequest(channel, server.url);

  expect(await eventually(() => eventsOf(events, 'link')[0])).toMatchObject({ peer: MEMBER, state: 'up' });
});

it('does not assign a channel to another member to which its owner relays the probe', async () => {
  const server = await world.server({ self: MEMBER });
  const { lung, events } = await world.lung(SINGLE_PROBE_OPTIONS);
  const channel = lung.openReverseChannel(LIAR) as ReverseChannel;

  await relayRequest(channel, server.url);
  await relayRequest(channel, server.url);

  await eventually(() => !lung.isDialOutOnly(LIAR) || eventsOf(events, 'link').length > 0);
  expect(eventsOf(events, 'link')).toEqual([]);
});

it('waits for a member whose pickups and replies take 2.5 s each', async () => {
  const clock = new HandClock();
  const server = await world.server({ self: MEMBER });
  const { lung, events } = await world.lung({ addressForgetMs: 0, clock });
  const channel = lung.openReverseChannel(MEMBER) as ReverseChannel;

  clock.pass(5_000);
  await setImmediate();
  expect(lung.isDialOutOnly(MEMBER)).toBe(true);
  await relayRequest(channel, server.url);
  await relayRequest(channel, server.url);

  expect(await eventually(() => eventsOf(events, 'link')[0])).toMatchObject({ peer: MEMBER, state: 'up' });
});

it('waits for a slow reply while pickups list its request, but not for ever', async () => {
  const clock = new HandClock();
  const { lung } = await world.lung({ addressForgetMs: 0, clock });
  const channel = lung.openReverseChannel(MEMBER) as ReverseChannel;
  const numberedRequest = await pickUp(channel, { slot: 0, servedRequests: [] });
  const requestNumber = Buffer.from(numberedRequest ?? []).readUInt32BE();
  const keepServing = async (durationMs: number): Promise<void> => {
    for (let ms = 0; ms < durationMs; ms += 100) {
      void pickUp(channel, { slot: 0, servedRequests: [requestNumber] });
      clock.pass(100);
      await setImmediate();
    }
  };

  // The largest response to a handshake has about 1 KiB, which adds 250 ms to the base time.
  await keepServing(CARRIED_REQUEST_TIMEOUT_MS + 200);
  expect(lung.isDialOutOnly(MEMBER)).toBe(true);

  await keepServing(30_000);
  expect(lung.isDialOutOnly(MEMBER)).toBe(false);
});

it('fails a request as soon as the next pickup of its slot does not list it', async () => {
  const channel = new ReverseChannel(new HandClock());
  const response = channel.send(Uint8Array.of(1), new AbortController().signal, () => undefined);
  const numberedRequest = await pickUp(channel, { slot: 0, servedRequests: [] });
  const requestNumber = Buffer.from(numberedRequest ?? []).readUInt32BE();
  const findResponse = () => Promise.race([response, setImmediate('pending')]);

  void pickUp(channel, { slot: 1, servedRequests: [] });
  void pickUp(channel, { slot: 0, servedRequests: [requestNumber] });
  expect(await findResponse()).toBe('pending');

  void pickUp(channel, { slot: 0, servedRequests: [] });
  expect(await findResponse()).toBe(BAD_GATEWAY);
});

it('closes the channel of a member whose request no longer declares that it only dials out', async () => {
  const { lung } = await world.lung(SINGLE_PROBE_OPTIONS);
  lung.openReverseChannel(MEMBER);

  lung.addRequesterAddress(MEMBER, null, true);
  expect(lung.isDialOutOnly(MEMBER)).toBe(true);

  lung.addRequesterAddress(MEMBER, null, false);
  expect(lung.isDialOutOnly(MEMBER)).toBe(false);
});

function pickUp(channel: ReverseChannel, pickup: Pickup): Promise<Uint8Array | null> {
  return new Promise((resolve) => channel.handlePickup(pickup, resolve));
}

/** Picks up the channel's next request, if there is one, and replies with the response of the server at the URL. */
async function relayRequest(channel: ReverseChannel, url: string): Promise<void> {
  const numberedRequest = await pickUp(channel, { slot: 0, servedRequests: [] });
  if (numberedRequest === null) return;

  const response = await fetch(url + SYNC_PATH, {
    method: 'POST',
    headers: { 'content-type': 'application/octet-stream' },
    body: Buffer.from(numberedRequest.subarray(REQUEST_NUMBER_BYTES)),
  });

  const header = Buffer.alloc(REPLY_HEADER_BYTES);
  header.set(numberedRequest.subarray(0, REQUEST_NUMBER_BYTES));
  header.writeUInt16BE(response.status, REQUEST_NUMBER_BYTES);
  channel.handleReply(Buffer.concat([header, await response.bytes()]));
}
