/** A key holder sends endless lengths wherever libp2p reads one. */
import { timersEnded, until } from '../../../test/contract/lung-kit.ts';
import { connectedPair, layersOf, startTestStack, stopAll } from '../../../../test/support/p2p-stack.ts';
import type { EncrypterProvider, Libp2pStack } from '../libp2p/types.ts';

const HEADER = line('/multistream/1.0.0');
const ENDLESS = Buffer.alloc(1000, 0xff);
const TOO_LONG = 'a length prefix is too long';

const running: Libp2pStack[] = [];

afterEach(() => stopAll(running));
afterAll(timersEnded);

it.each([
  ['an endless length', [ENDLESS], TOO_LONG],
  ['an endless length, byte by byte', bytesOf(ENDLESS.subarray(0, 20)), TOO_LONG],
  ['an unknown protocol and an endless length', [HEADER, line('/unknown'), ENDLESS], TOO_LONG],
  ['endless proposals', Array.from({ length: 50 }, () => line('ls')), 'a negotiation does not end'],
])('closes a connection on which a stream begins with %s', async (_what, chunks, expected) => {
  const { dialled, accepted, reason } = await connectedPair(running);
  const stream = await layersOf(dialled).muxer.createStream();
  // The dialler's own guard must not be the one that closes.
  layersOf(dialled).socket.pause();
  for (const chunk of chunks) stream.send(chunk);
  await until('closed', () => accepted.status !== 'open');
  expect(reason()).toBe(expected);
});

it.each([
  ['a proposal', [HEADER, ENDLESS]],
  ['identify', [HEADER, line('/ipfs/id/1.0.0'), ENDLESS]],
  ['identify, named with padding,', [HEADER, line('/ipfs/id/1.0.0 '), ENDLESS]],
])('closes a connection on which %s is answered with an endless length', async (_what, chunks) => {
  const { listener, dialled, accepted, reason } = await connectedPair(running);
  layersOf(dialled).muxer.addEventListener('stream', ({ detail }) => detail.send(Buffer.concat(chunks)));
  listener.services.identify.identify(accepted).catch(() => undefined);
  await until('closed', () => accepted.status !== 'open');
  expect(reason()).toBe(TOO_LONG);
});

it('lets gossipsub propose only one protocol', async () => {
  const stack = await startTestStack(running, 1);
  expect(stack.getProtocols().filter((name) => name.includes('sub/'))).toEqual(['/meshsub/1.2.0']);
});

it.each([
  ['at once', (bytes: Buffer) => [bytes]],
  ['byte by byte', bytesOf],
])('passes any data that follows a known protocol %s', async (_how, cut) => {
  const { listener, dialled } = await connectedPair(running);
  let received = 0;
  await listener.handle('/test', (stream) =>
    stream.addEventListener('message', ({ data }) => {
      received += data.byteLength;
      return received;
    }),
  );
  await expect(dialled.newStream('/unknown')).rejects.toThrow('could not negotiate');
  const stream = await layersOf(dialled).muxer.createStream();
  for (const chunk of cut(Buffer.concat([HEADER, line('/test'), ENDLESS]))) stream.send(chunk);
  await until('all has arrived', () => received === ENDLESS.length);
});

it.each(['secureInbound', 'secureOutbound'] as const)(
  'does not negotiate a muxer with a peer that names none in %s',
  async (method) => {
    const honest = await startTestStack(running, 1);
    const liar = await startTestStack(running, 2);
    const noise = (liar as unknown as Upgrading).components.upgrader.connectionEncrypters.get('/noise');
    // The prototype has Noise's method without our checks.
    const secure = (Object.getPrototypeOf(noise) as typeof noise)[method].bind(noise);
    noise[method] = (connection, options) =>
      secure(connection, { ...options, skipStreamMuxerNegotiation: true });
    const [from, to] = method === 'secureInbound' ? [honest, liar] : [liar, honest];
    await expect(from.dial(to.getMultiaddrs()).then(() => 'connected')).rejects.toBeDefined();
    expect(honest.getConnections()).toHaveLength(0);
  },
);

interface Upgrading {
  readonly components: {
    upgrader: { connectionEncrypters: { get(name: string): ReturnType<EncrypterProvider> } };
  };
}

function line(text: string): Buffer {
  return Buffer.from([text.length + 1, ...Buffer.from(`${text}\n`)]);
}

function bytesOf(bytes: Buffer): Buffer[] {
  return Array.from(bytes, (byte) => Buffer.of(byte));
}
