import { timersEnded, until } from '../../../test/contract/lung-kit.ts';
import { connectedPair, stopAll } from '../../../test/support/p2p-stack.ts';
import type { Stack } from './types.ts';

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
const running: Stack[] = [];

afterEach(() => stopAll(running));
afterEach(() => void (Date.now = realNow));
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
  const [sender, receiver] = [inside(dialler), inside(listener)];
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

function inside(stack: Stack): Inside {
  return stack.services.gossip as unknown as Inside;
}
