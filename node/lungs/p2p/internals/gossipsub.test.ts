import { timersEnded, until } from '../../../test/contract/lung-kit.ts';
import { connectedPair, startTestStack, stopAll } from '../../../../test/support/p2p-stack.ts';
import { P2P_DEFAULTS } from '../options.ts';
import type { Libp2pStack } from '../libp2p/types.ts';
import { forwardToPeers, forwardToMesh, getMeshPeers } from './gossipsub.ts';

/** Private members of gossipsub. */
interface Inside {
  readonly idontwants: Map<string, Map<string, number>>;
  readonly seenCache: { readonly size: number };
  readonly publishedMessageIds: { readonly size: number };
  readonly score: { readonly deliveryRecords: { readonly records: Map<string, unknown>; gc(): void } };
  heartbeat(): Promise<void>;
  sendRpc(peer: string, rpc: object): boolean;
}

const realNow = Date.now;
const running: Libp2pStack[] = [];

afterEach(() => stopAll(running));
afterEach(() => {
  Date.now = realNow;
});
afterAll(timersEnded);

it('keeps only 32 bytes of a message id that a peer names', async () => {
  const { listener, dialler } = await connectedPair(running);
  // A heartbeat forgets such ids, possibly before the test has seen them.
  inside(listener).heartbeat = () => Promise.resolve();
  const idontwant = [{ messageIDs: [new Uint8Array(100_000)] }];
  const control = { ihave: [], iwant: [], graft: [], prune: [], idontwant };
  inside(dialler).sendRpc(listener.peerId.toString(), { subscriptions: [], messages: [], control });
  const kept = () => [...(inside(listener).idontwants.get(dialler.peerId.toString())?.keys() ?? [])];
  await until('the id is kept', () => kept().length > 0);
  expect(kept().map((id) => Buffer.byteLength(id, 'base64'))).toEqual([32]);
});

it('still forgets message ids after the clock is set back', async () => {
  const { listener, dialler } = await connectedPair(running);
  const sender = inside(dialler);
  const receiver = inside(listener);
  const { deliveryRecords } = receiver.score;
  const caches = [sender.publishedMessageIds, receiver.seenCache, deliveryRecords.records];
  const beatAt = async (minutes: number): Promise<void> => {
    Date.now = () => realNow() + minutes * 60_000;
    await Promise.all([sender.heartbeat(), receiver.heartbeat()]);
    deliveryRecords.gc();
  };
  const publish = async (byte: number): Promise<void> => {
    const known = deliveryRecords.records.size;
    await dialler.services.gossip.publish('test', Buffer.of(byte));
    await until('received', () => deliveryRecords.records.size > known);
  };
  await publish(1);
  await beatAt(0);
  expect(caches.map(({ size }) => size)).toEqual([1, 1, 1]);
  await beatAt(-60);
  await publish(2);
  await beatAt(-50);
  expect(caches.map(({ size }) => size)).toEqual([0, 0, 0]);
});

it('forwards to chosen peers only, and to the whole mesh afterwards', async () => {
  const { listener: relay, dialler: author } = await connectedPair(running);
  const chosen = await subscriberOf(relay, 3);
  const other = await subscriberOf(relay, 4);
  const { gossip } = relay.services;
  await until('all are in the mesh', () => getMeshPeers(gossip, 'test').length === 3);
  gossip.addEventListener('gossipsub:message', ({ detail: { msg, msgId, propagationSource } }) => {
    const message = { topic: 'test', id: msgId, from: propagationSource.toString() };
    if (msg.data[1] === 1) forwardToPeers(gossip, message, [chosen.id]);
    else forwardToMesh(gossip, message);
  });
  for (const n of [1, 2]) {
    await author.services.gossip.publish('test', Buffer.of(0, n));
    await until('forwarded', () => chosen.received.includes(n));
  }
  await until('forwarded to the mesh', () => other.received.includes(2));
  expect([chosen.received, other.received]).toEqual([[1, 2], [2]]);
});

it('skips large messages for a peer with a backlog, and still sends it small ones', async () => {
  const { listener, dialler } = await connectedPair(running);
  await until('there is a mesh', () => getMeshPeers(dialler.services.gossip, 'test').length === 1);
  const sizes: number[] = [];
  listener.services.gossip.addEventListener('gossipsub:message', ({ detail }) =>
    sizes.push(detail.msg.data.length),
  );
  const large = Array.from({ length: 12 }, (_, n) => Buffer.alloc(1_000_000, n).fill(0, 0, 1));
  // No window update can arrive within one turn.
  await Promise.all([...large, Buffer.of(0, 1)].map((data) => dialler.services.gossip.publish('test', data)));
  await until('the small one has arrived', () => sizes.includes(2));
  expect(sizes.filter((size) => size > 2)).toHaveLength(
    Math.ceil(P2P_DEFAULTS.maxGossipBufferBytes / 1_000_000),
  );
});

/** A stack that is connected to `relay` only, and the second byte of each message that it receives. */
async function subscriberOf(relay: Libp2pStack, seedByte: number) {
  const stack = await startTestStack(running, seedByte);
  const received: (number | undefined)[] = [];
  stack.services.gossip.addEventListener('gossipsub:message', ({ detail }) =>
    received.push(detail.msg.data[1]),
  );
  stack.services.gossip.subscribe('test');
  await stack.dial(relay.getMultiaddrs());
  return { id: stack.peerId.toString(), received };
}

function inside(stack: Libp2pStack): Inside {
  return stack.services.gossip as unknown as Inside;
}
