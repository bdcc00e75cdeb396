import { timersEnded, until } from '../../../test/contract/lung-kit.ts';
import { connectedPair, layersOf, stopAll } from '../../../../test/support/p2p-stack.ts';
import type { Libp2pStack } from '../libp2p/types.ts';
import { STREAM_WINDOW_BYTES } from './muxer-limits.ts';

const running: Libp2pStack[] = [];

afterEach(() => stopAll(running));
afterAll(timersEnded);

it('answers small messages with no packet, and renews the window before it is used up', async () => {
  const { send, noise } = await oneWayStream();
  let answers = 0;
  noise.addEventListener('message', () => {
    answers += 1;
    return answers;
  });
  for (let n = 0; n < 50; n += 1) await send(100);
  // The connection's own start may still send a few.
  expect(answers).toBeLessThan(15);
  for (let n = 0; n < 12; n += 1) await send(STREAM_WINDOW_BYTES / 3);
});

it('throws no RangeError after each packet', async () => {
  const { send } = await oneWayStream();
  const Original = RangeError;
  let thrown = 0;
  globalThis.RangeError = new Proxy(Original, {
    apply: (_target, _this, [message]) => {
      thrown += 1;
      return new Original(message as string);
    },
  });
  try {
    for (let n = 0; n < 50; n += 1) await send(100);
  } finally {
    globalThis.RangeError = Original;
  }
  expect(thrown).toBeLessThan(15);
});

/** `send` resolves when the other side has received that many bytes. */
async function oneWayStream() {
  const { listener, dialled } = await connectedPair(running);
  let missing = 0;
  await listener.handle('/test', (stream) =>
    stream.addEventListener('message', ({ data }) => {
      missing -= data.byteLength;
      return missing;
    }),
  );
  const stream = await dialled.newStream('/test');
  const send = async (bytes: number): Promise<void> => {
    missing += Math.floor(bytes);
    stream.send(Buffer.alloc(Math.floor(bytes)));
    await until('it has arrived', () => missing === 0);
  };
  return { send, noise: layersOf(dialled).noise };
}
