import { eventsOf, eventually, nodeId, World } from '../../../../test/support/http-lung-world.ts';
import { SYNC_PATH } from '../member-protocol.ts';
import { REPLY_HEADER_BYTES, REQUEST_NUMBER_BYTES, type ReverseChannel } from './reverse-channel.ts';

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

/** Picks up the channel's next request, if there is one, and replies with the response of the server at the URL. */
async function relayRequest(channel: ReverseChannel, url: string): Promise<void> {
  const numberedRequest = await new Promise<Uint8Array | null>((resolve) => channel.handlePickup(resolve));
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
