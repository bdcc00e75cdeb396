import * as fc from 'fast-check';
import { until } from '../../../test/contract/lung-kit.ts';
import { HandClock } from '../../../../test/support/hand-clock.ts';
import { connectedPair, stopAll } from '../../../../test/support/p2p-stack.ts';
import { FrameError } from '../../../errors.ts';
import { toNodeId, PUBLIC_KEY_BYTES, type Digest, type NodeId } from '../../../protocol/ids.ts';
import { VersionVector } from '../../../protocol/state/version-vector.ts';
import { MAX_BEACON_AUTHORS, MAX_BEACON_RANGES } from '../../../protocol/sync/options.ts';
import { HEARTBEAT_PROTOCOL, Heartbeats, decodeHeartbeat, encodeHeartbeat } from './heartbeats.ts';
import type { Connection, Libp2pStack } from '../libp2p/types.ts';
import { VectorReceiver, VectorSender } from './vector-parts.ts';

const BEACON = { root: '0'.repeat(64) as Digest, records: 0, wallMs: 1, isWatching: true, isResting: false };

describe('a vector in parts', () => {
  it('arrives exactly or not yet, however it grows and shrinks', async () => {
    const change = fc.tuple(fc.nat(2), fc.nat(200), fc.integer({ min: 1, max: 500 }), fc.nat(5));
    await fc.assert(
      fc.property(fc.array(change, { minLength: 10 }), (changes) => {
        const send = stream();
        let vector = new VersionVector();
        for (const [author, count, from, kind] of changes) {
          if (kind === 0) vector = vector.subtract(holey(author, count, from));
          else vector.join(holey(author, count, from));
          expect(send(vector).got?.equals(vector)).not.toBe(false);
        }
        for (let beat = 0; beat < 20; beat += 1) send(vector);
        expect(send(vector).got?.equals(vector)).toBe(true);
      }),
    );
  });

  it('costs as much as a short one once it has arrived', () => {
    const send = stream();
    const vector = holey(1, MAX_BEACON_RANGES - 1);
    const beats = Array.from({ length: 50 }, (_, n) => {
      vector.join(holey(2, 1, n + 1));
      return send(vector);
    });
    expect(beats.at(-1)?.got?.equals(vector)).toBe(true);
    expect(beats.at(-1)?.bytes).toBe(stream()(holey(2, 1)).bytes);
  });

  it('arrives with the most authors and long numbers, and then past authors cost nothing', () => {
    const send = stream();
    const vector = new VersionVector();
    for (let n = 1; n <= MAX_BEACON_AUTHORS; n += 1)
      for (const author of holey(n, 1).listAuthors())
        vector.join(VersionVector.fromRange(author, 1, 2 ** 52));
    const beats = Array.from({ length: 20 }, () => send(vector));
    expect(beats.at(-1)?.got?.equals(vector)).toBe(true);
    expect(beats.at(-1)?.bytes).toBe(stream()(new VersionVector()).bytes);
  });

  it.each([
    { what: 'ranges', beats: 200, dotsOf: (n: number) => holey(1, 50, 1 + 100 * n) },
    { what: 'authors', beats: MAX_BEACON_AUTHORS + 1, dotsOf: (n: number) => holey(n, 1) },
    { what: 'ranges in one part', beats: 1, dotsOf: () => holey(1, 1_000) },
  ])('is refused with too many $what', ({ beats, dotsOf }) => {
    const receiver = new VectorReceiver();
    expect(() => {
      for (let n = 0; n < beats; n += 1)
        receiver.receive({ dots: dotsOf(n), isAddition: true, hasMore: true });
    }).toThrow(FrameError);
  });
});

describe('between two stacks', () => {
  const stacks: Libp2pStack[] = [];
  afterEach(() => stopAll(stacks));

  it('a long vector arrives, and again on a new stream', async () => {
    const { sizesOf, dialled } = await pair();
    expect(await sizesOf([150, 150, 160])).toEqual([null, 150, 160]);
    dialled.streams.find(({ protocol }) => protocol === HEARTBEAT_PROTOCOL)?.abort(new Error('broken'));
    expect(await sizesOf([160, 160])).toEqual([null, 160]);
  });

  it('a flood of additions is refused, also on a new stream, until a second has passed', async () => {
    const { sizesOf, clock } = await pair();
    const sizes = Array.from({ length: 101 }, () => 65);
    expect(await sizesOf([...sizes, 65])).toEqual([...sizes, 'refused']);
    expect(await sizesOf([65, 65])).toEqual([65, 'refused']);
    clock.pass(1_000);
    expect(await sizesOf([65, 65])).toEqual([65, 65]);
  });

  async function pair() {
    const { listener, dialler, dialled, accepted } = await connectedPair(stacks);
    const heard: (number | null | 'refused')[] = [];
    const clock = new HandClock();
    const beatsOf = (stack: Libp2pStack, connection: Connection): Heartbeats =>
      new Heartbeats(
        {
          stack,
          clock,
          findConnection: () => connection,
          onHeartbeat: (_peer, _rttMs, { vector }) => heard.push(vector?.rangeCount ?? null),
          onRefused: () => heard.push('refused'),
          onBytes: () => undefined,
        },
        { streamTimeoutMs: 10_000 },
      );
    await beatsOf(listener, accepted).start();
    const sender = beatsOf(dialler, dialled);
    /** Sends vectors of these sizes. @returns the sizes that arrived */
    const sizesOf = async (sizes: readonly number[]): Promise<typeof heard> => {
      for (const [n, size] of sizes.entries()) {
        sender.send(listener.peerId.toString() as NodeId, { ...BEACON, vector: holey(1, size) });
        await until('the beat arrives', () => heard.length > n);
      }
      const isClosed = (): boolean =>
        dialled.streams.every(({ protocol }) => protocol !== HEARTBEAT_PROTOCOL);
      if (heard.includes('refused')) await until('the stream ends', isClosed);
      return heard.splice(0);
    };
    return { sizesOf, dialled, listener, clock };
  }
});

/** Every second sequence of one author. */
function holey(author: number, count: number, from = 1): VersionVector {
  const id = toNodeId(Buffer.from(String(author).padStart(PUBLIC_KEY_BYTES)));
  const vector = new VersionVector();
  for (let n = 0; n < count; n += 1) vector.add({ author: id, sequence: from + 2 * n });
  return vector;
}

/** @returns a function that sends one beat through the codec */
function stream() {
  const sender = new VectorSender();
  const receiver = new VectorReceiver();
  return (vector: VersionVector) => {
    const bytes = encodeHeartbeat({
      sequence: 1,
      sentMs: 0,
      echo: null,
      beacon: BEACON,
      part: sender.takeNextPart(vector),
    });
    const { part } = decodeHeartbeat(bytes);
    return { got: part && receiver.receive(part), bytes: bytes.length };
  };
}
