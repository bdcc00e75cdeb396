/** The private network: against libp2p's own implementation, and while the cluster's key is being changed. */
import { preSharedKey } from '@libp2p/pnet';
import { byteStream, multiaddrConnectionPair } from '@libp2p/utils';
import * as fc from 'fast-check';
import {
  identityFrom,
  linked,
  realClock,
  Recorded,
  silentLogger,
  until,
} from '../../../test/contract/lung-kit.ts';
import { GREETING } from './greeting.ts';
import { deriveNetworkKey } from './keys.ts';
import { P2pLung } from '../p2p-lung.ts';
import { protect } from './pnet.ts';
import { PrivateNetwork } from './private-network.ts';
import type { ConnectionProtector } from '../libp2p/types.ts';

const OLD = new Uint8Array(32).fill(1);
const NEW = new Uint8Array(32).fill(2);
const OTHERS = new Uint8Array(32).fill(3);

/** A node in each phase of a key change, and one with an unrelated key. */
const PHASES = {
  old: { clusterKey: OLD, acceptedKey: null },
  'old, new accepted': { clusterKey: OLD, acceptedKey: NEW },
  'new, old accepted': { clusterKey: NEW, acceptedKey: OLD },
  new: { clusterKey: NEW, acceptedKey: null },
  stranger: { clusterKey: OTHERS, acceptedKey: null },
};
type Phase = keyof typeof PHASES;

const cleanups: (() => Promise<void>)[] = [];

afterEach(async () => {
  await Promise.all(cleanups.splice(0).map((cleanup) => cleanup()));
});

it.each<[Phase, Phase]>([
  ['old', 'old, new accepted'],
  ['old, new accepted', 'old'],
  ['old, new accepted', 'old, new accepted'],
  ['old, new accepted', 'new, old accepted'],
  ['new, old accepted', 'old, new accepted'],
  ['new, old accepted', 'new, old accepted'],
  ['new, old accepted', 'new'],
  ['new', 'new, old accepted'],
])('%s dials %s: they link, and messages of any size pass in both directions', async (dialling, dialled) => {
  const b = await started(2, dialled);
  const a = await started(1, dialling, b.lung.getListenMultiaddrs());
  await linked(a, b);
  for (const [from, to] of [
    [a, b],
    [b, a],
  ] as const) {
    const bytes = Buffer.alloc(700_000, `${from.id} `);
    await until('a large message arrives', () => {
      from.lung.perform({ type: 'publish', bytes });
      return to.all('gossip').some((event) => bytes.equals(event.bytes));
    });
  }
});

it.each<[Phase, Phase]>([
  ['old', 'new'],
  ['new, old accepted', 'old'],
  ['stranger', 'old, new accepted'],
  ['stranger', 'new, old accepted'],
])('%s dials %s: the handshake fails, and both report it', async (dialling, dialled) => {
  const b = await started(2, dialled);
  const a = await started(1, dialling, b.lung.getListenMultiaddrs());
  for (const side of [a, b])
    await until('refused', () => side.all('refused').some(({ what }) => what === 'peer'));
  expect([...a.all('link'), ...b.all('link')]).toEqual([]);
});

it('finds the key however the first bytes are split', async () => {
  await fc.assert(
    fc.property(
      fc.constantFrom(OLD, NEW),
      fc.uint8Array({ maxLength: 300 }),
      fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1, maxLength: 20 }),
      async (key, rest, cuts) => {
        const [out, into] = multiaddrConnectionPair();
        const signal = AbortSignal.timeout(5_000);
        const found: (Uint8Array | undefined)[] = [];
        const [dialler, listener] = await Promise.all([
          library(key).protect(out, { signal }),
          protect(
            into,
            { keys: [OLD, NEW].map(deriveNetworkKey), onKeySelected: (i) => found.push([OLD, NEW][i]) },
            { signal },
          ),
        ]);
        const said = Buffer.concat([GREETING, rest]);
        const heard = byteStream(listener).read({ bytes: said.length, signal });
        for (let at = 0, i = 0; at < said.length; i += 1) {
          const end = at + (cuts[i % cuts.length] ?? 1);
          dialler.send(said.subarray(at, end));
          at = end;
        }
        expect(Buffer.from((await heard).subarray())).toEqual(said);
        expect(found).toEqual([key]);
        const answer = byteStream(dialler).read({ bytes: said.length, signal });
        listener.send(said);
        expect(Buffer.from((await answer).subarray())).toEqual(said);
        dialler.abort(new Error('done'));
        listener.abort(new Error('done'));
      },
    ),
    { numRuns: 100 },
  );
});

it.each([
  ['dials', () => connect(ours(), library(OLD))],
  ['is dialled by', () => connect(library(OLD), ours())],
])('%s a node that uses libp2p’s own protector', async (_how, connected) => {
  await expectEchoes(await connected());
});

it('keeps its links, and makes new ones, after 6,000 connections', async () => {
  const protector = ours();
  const first = await connect(protector, protector);
  const come = async (): Promise<void> => {
    for (const end of await connect(protector, protector)) end.abort(new Error('done'));
  };
  // Both ends of a pair count.
  for (let round = 0; round < 10; round += 1) await Promise.all(Array.from({ length: 300 }, come));
  await expectEchoes(first);
  await expectEchoes(await connect(protector, protector));
});

function ours(): ConnectionProtector {
  return new PrivateNetwork({ own: OLD, accepted: null }, realClock, Math.random).createProtectorProvider(
    protect,
  )({} as never);
}

function library(key: Uint8Array): ConnectionProtector {
  const hex = Buffer.from(deriveNetworkKey(key)).toString('hex');
  return preSharedKey({ psk: Buffer.from(`/key/swarm/psk/1.0.0/\n/base16/\n${hex}`) })();
}

function connect(dialling: ConnectionProtector, dialled: ConnectionProtector) {
  const [out, into] = multiaddrConnectionPair();
  return Promise.all([dialling.protect(out, {}), dialled.protect(into, {})]);
}

/** Sends messages that end inside and at the edges of the cipher's blocks, both ways. Then closes both ends. */
async function expectEchoes(ends: Awaited<ReturnType<typeof connect>>): Promise<void> {
  const a = byteStream(ends[0]);
  const b = byteStream(ends[1]);
  for (const bytes of [1, 63, 64, 65, 40_000]) {
    const said = Buffer.alloc(bytes, 'lattice');
    await a.write(said);
    await b.write(await b.read({ bytes }));
    expect(said.equals((await a.read({ bytes })).subarray())).toBe(true);
  }
  for (const end of ends) end.abort(new Error('done'));
}

interface Member extends Recorded {
  readonly lung: P2pLung;
}

async function started(seedByte: number, phase: Phase, bootstrap: readonly string[] = []): Promise<Member> {
  const identity = identityFrom(seedByte);
  const lung = new P2pLung(
    { identity, logger: silentLogger, clock: realClock, random: Math.random },
    {
      listen: ['/ip4/127.0.0.1/tcp/0'],
      topic: 'test',
      bootstrap,
      handshakeTimeoutMs: 1_000,
      maxAddressesPerPeer: 0,
      ...PHASES[phase],
    },
  );
  cleanups.push(() => lung.stop());
  const member = Object.assign(new Recorded(lung, identity.id), { lung });
  await member.start();
  return member;
}
