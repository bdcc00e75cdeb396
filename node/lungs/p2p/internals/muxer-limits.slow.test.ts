/** A member writes yamux frames by hand to a real stack. */
import { realClock, timersEnded, until } from '../../../test/contract/lung-kit.ts';
import { HandClock } from '../../../../test/support/hand-clock.ts';
import { connectedPair, layersOf, stopAll } from '../../../../test/support/p2p-stack.ts';
import type { Clock } from '../../../ports.ts';
import type { Libp2pStack } from '../libp2p/types.ts';

const DATA = 0;
const WINDOW_UPDATE = 1;
const PING = 2;
const SYN = 1;
const RST = 8;
const MIB = 1_048_576;
const PINGS = Buffer.concat(Array.from({ length: 5000 }, () => header(PING, SYN, 0, 1)));

const running: Libp2pStack[] = [];

afterEach(() => stopAll(running));
afterAll(timersEnded);

it('closes a connection whose peer sends pings and reads no answers', async () => {
  const { dialled, accepted, reason } = await connectedPair(running, racingClock());
  layersOf(accepted).socket.cork();
  for (let i = 0; i < 10; i++) layersOf(dialled).noise.send(PINGS);
  await until('closed', () => accepted.status !== 'open');
  expect(reason()).toBe('the peer does not read');
});

it('closes a connection whose peer grants windows and reads no data', async () => {
  const { dialler, dialled, accepted, reason } = await connectedPair(running);
  await dialler.handle('/test', () => undefined);
  const stream = await accepted.newStream('/test');
  layersOf(accepted).socket.cork();
  stream.send(new Uint8Array(40 * MIB));
  layersOf(dialled).noise.send(header(WINDOW_UPDATE, 0, Number(stream.id), 100 * MIB));
  await until('closed', () => accepted.status !== 'open');
  expect(reason()).toBe('the peer does not read');
});

it('counts only the frames that wait now', async () => {
  const { dialled, accepted } = await connectedPair(running, racingClock());
  const ours = layersOf(accepted);
  const theirs = layersOf(dialled);
  // The dialler's yamux would refuse answers to pings that it has not sent.
  theirs.socket.removeAllListeners('data');
  for (let stall = 0; stall < 3; stall++) {
    ours.socket.cork();
    for (let i = 0; i < 4; i++) theirs.noise.send(PINGS);
    await until('answers wait', () => ours.noise.writeBufferLength > 3 * PINGS.length);
    ours.socket.uncork();
    await until('answers are sent', () => ours.noise.writeBufferLength === 0);
  }
  expect(accepted.status).toBe('open');
});

it('delivers large transfers on many streams after a stall', async () => {
  const { dialler, accepted } = await connectedPair(running);
  let received = 0;
  await dialler.handle('/test', (stream) =>
    stream.addEventListener('message', ({ data }) => {
      received += data.byteLength;
      return received;
    }),
  );
  const streams = await Promise.all(Array.from({ length: 20 }, () => accepted.newStream('/test')));
  const { socket } = layersOf(accepted);
  socket.cork();
  for (const stream of streams) stream.send(Buffer.alloc(2 * MIB, 0xff));
  await until('stalled', () => socket.writableNeedDrain);
  socket.uncork();
  await until('all has arrived', () => received === 40 * MIB);
  expect(accepted.status).toBe('open');
});

it('closes a connection on which a frame outgrows the window', async () => {
  const { dialled, accepted, reason } = await connectedPair(running);
  layersOf(dialled).noise.send(Buffer.concat([header(DATA, 0, 1001, 2 ** 32 - 1), Buffer.alloc(MIB / 2)]));
  await until('closed', () => accepted.status !== 'open');
  expect(reason()).toBe('a frame is larger than the window');
});

it('accepts a frame as large as the window, whose last byte comes alone', async () => {
  const { listener, dialled } = await connectedPair(running);
  let received = 0;
  await listener.handle('/test', (stream) =>
    stream.addEventListener('message', ({ data }) => {
      received += data.byteLength;
      return received;
    }),
  );
  const { id } = await dialled.newStream('/test');
  const { noise } = layersOf(dialled);
  noise.send(Buffer.concat([header(DATA, 0, Number(id), MIB / 4), Buffer.alloc(MIB / 4 - 1)]));
  noise.send(Buffer.alloc(1));
  await until('the frame has arrived', () => received > 0);
  expect(received).toBe(MIB / 4);
});

it('closes a connection whose streams together hold too much unread data', async () => {
  const { listener, dialled, accepted, reason } = await connectedPair(running);
  await listener.handle('/test', () => undefined);
  const streams = await Promise.all(Array.from({ length: 12 }, () => dialled.newStream('/test')));
  for (const stream of streams) stream.send(Buffer.alloc(3 * MIB));
  await until('closed', () => accepted.status !== 'open');
  expect(reason()).toBe('too much data is unread');
});

it.each([
  ['empty window updates', 60_000, () => header(WINDOW_UPDATE, 0, 1001, 0)],
  ['empty data', 60_000, () => header(DATA, 0, 1001, 0)],
  ['new streams', 1_200, (n: number) => header(WINDOW_UPDATE, SYN | RST, 1001 + 2 * n, 0)],
])('pauses during a flood of %s, and then reads the rest', async (_what, count, frame) => {
  const clock = new HandClock();
  const { listener, dialled, accepted } = await connectedPair(running, clock);
  let isReached = false;
  await listener.handle('/test', () => {
    isReached = true;
  });
  // A long silence must not allow a longer burst.
  clock.pass(3_600_000);
  layersOf(dialled).noise.send(Buffer.concat(Array.from({ length: count }, (_, n) => frame(n))));
  await until('paused', () => layersOf(accepted).socket.isPaused());
  const opened = dialled.newStream('/test');
  await until('the rest is read', () => {
    clock.pass(500);
    return isReached;
  });
  expect((await opened).status).toBe('open');
});

it('pauses during a flood of pings, and may close meanwhile', async () => {
  const clock = new HandClock();
  const { dialled, accepted } = await connectedPair(running, clock);
  layersOf(dialled).socket.removeAllListeners('data');
  layersOf(dialled).noise.send(PINGS);
  await until('paused', () => layersOf(accepted).socket.isPaused());
  accepted.abort(new Error('no heartbeats'));
  expect(() => clock.pass(60_000)).not.toThrow();
});

it('keeps 256 streams of a peer open, and counts the refused ones too', async () => {
  const { dialled, accepted } = await connectedPair(running, new HandClock());
  const opens = Array.from({ length: 1_200 }, (_, n) => header(WINDOW_UPDATE, SYN, 1001 + 2 * n, 0));
  layersOf(dialled).noise.send(Buffer.concat(opens));
  await until('paused', () => layersOf(accepted).socket.isPaused());
  expect(accepted.streams.filter(({ direction }) => direction === 'inbound').length).toBeLessThanOrEqual(256);
});

it('does not pause for a burst of 500 exchanges', async () => {
  const { listener, dialled, accepted } = await connectedPair(running, new HandClock());
  await listener.handle('/test', () => undefined);
  for (let i = 0; i < 500; i++) {
    const stream = await dialled.newStream('/test');
    stream.send(Buffer.alloc(100));
    stream.abort(new Error('exchange over'));
  }
  expect(layersOf(accepted).socket.isPaused()).toBe(false);
});

/** A second passes with each reading, so no rate is ever exceeded. */
function racingClock(): Clock {
  let now = 0;
  return {
    ...realClock,
    getMonotonicMs: () => {
      now += 1_000;
      return now;
    },
  };
}

function header(type: number, flags: number, stream: number, length: number): Buffer {
  const bytes = Buffer.alloc(12);
  bytes.writeUInt8(type, 1);
  bytes.writeUInt16BE(flags, 2);
  bytes.writeUInt32BE(stream, 4);
  bytes.writeUInt32BE(length, 8);
  return bytes;
}
