/** Lungs whose network changes its key while they run. */
import { multiaddrConnectionPair } from '@libp2p/utils';
import {
  identityFrom,
  linked,
  realClock,
  Recorded,
  silentLogger,
  until,
} from '../../../test/contract/lung-kit.ts';
import { P2pLung } from '../p2p-lung.ts';
import { protect } from './pnet.ts';
import { PrivateNetwork } from './private-network.ts';

const OLD = new Uint8Array(32).fill(1);
const NEW = new Uint8Array(32).fill(2);

interface Member extends Recorded {
  readonly lung: P2pLung;
  readonly network: PrivateNetwork;
}

const lungs: P2pLung[] = [];

afterEach(async () => {
  await Promise.all(lungs.splice(0).map((lung) => lung.stop()));
});

it('moves each link to the new key, and ends none when the old key goes', async () => {
  const b = await member(2);
  const a = await member(1, b.lung.getListenMultiaddrs());
  await linked(a, b);
  for (const { network } of [a, b]) network.setKeys({ own: OLD, accepted: NEW });
  expect(downs(a, b)).toBe(0);

  for (const { network } of [a, b]) network.setKeys({ own: NEW, accepted: OLD });
  await until('the link was replaced', () => downs(a, b) > 0);
  await linked(a, b);

  const before = downs(a, b);
  for (const { network } of [a, b]) network.setKeys({ own: NEW, accepted: null });
  await exchanged(a, b);
  expect(downs(a, b)).toBe(before);
});

it('ends the links of whoever keeps a key that is gone, and lets nobody in with it', async () => {
  const b = await member(2);
  const a = await member(1, b.lung.getListenMultiaddrs());
  await linked(a, b);
  b.network.setKeys({ own: NEW, accepted: null });
  await until('the link ended', () => !a.isLinked(b.id) && !b.isLinked(a.id));
  await until('refused', () => b.all('refused').some(({ what }) => what === 'peer'));
  expect(b.isLinked(a.id)).toBe(false);
  a.network.setKeys({ own: NEW, accepted: null });
  await linked(a, b);
});

it.each([
  ['demoted', OLD, 'the cluster key changes'],
  ['removed', null, 'its cluster key is gone'],
])(
  'ends a dialled connection whose key is %s during the exchange of nonces',
  async (_how, accepted, reason) => {
    const network = new PrivateNetwork({ own: OLD, accepted: null }, realClock, () => 0);
    const [outbound, inbound] = multiaddrConnectionPair();
    const reasons: unknown[] = [];
    outbound.addEventListener('close', ({ error }) => reasons.push(error?.message));
    const protecting = network
      .createProtectorProvider(protect)({} as never)
      .protect(outbound);
    network.setKeys({ own: NEW, accepted });
    inbound.send(new Uint8Array(24));
    await protecting;
    await until('the connection ended', () => reasons.length > 0);
    expect(reasons).toEqual([reason]);
  },
);

function downs(...members: readonly Member[]): number {
  return members.flatMap((one) => one.all('link')).filter(({ state }) => state === 'down').length;
}

/** A message has passed. */
async function exchanged(a: Member, b: Member): Promise<void> {
  const bytes = Buffer.from(`after ${b.events.length} events`);
  await until('a message arrives', () => {
    a.lung.perform({ type: 'publish', bytes });
    return b.all('gossip').some((event) => bytes.equals(event.bytes));
  });
}

async function member(seedByte: number, bootstrap: readonly string[] = []): Promise<Member> {
  const identity = identityFrom(seedByte);
  const network = new PrivateNetwork({ own: OLD, accepted: null }, realClock, () => 0.1);
  const lung = new P2pLung(
    { identity, logger: silentLogger, clock: realClock, random: Math.random },
    {
      listen: ['/ip4/127.0.0.1/tcp/0'],
      topic: 'test',
      clusterKey: OLD,
      network,
      bootstrap,
      handshakeTimeoutMs: 1_000,
      maxAddressesPerPeer: 0,
    },
  );
  lungs.push(lung);
  const recorded = Object.assign(new Recorded(lung, identity.id), { lung, network });
  await recorded.start();
  return recorded;
}
