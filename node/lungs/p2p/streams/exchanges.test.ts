/** Cases that are hard to provoke on a real connection. The contract suite of all lungs covers the rest. */
import { identityFrom, realClock, until } from '../../../test/contract/lung-kit.ts';
import { connectedPair, stopAll } from '../../../../test/support/p2p-stack.ts';
import { Exchanges, type RespondCallback } from './exchanges.ts';
import type { Connection, Libp2pStack, Stream } from '../libp2p/types.ts';

const PEER = identityFrom(2).id;

/** A stream that closed while it was opening. */
class DeadStream extends EventTarget {
  readonly readableEnded: boolean;
  aborted = false;

  constructor(readableEnded: boolean) {
    super();
    this.readableEnded = readableEnded;
  }

  send(): boolean {
    throw new Error('cannot write to a closed stream');
  }

  abort(): void {
    this.aborted = true;
    this.dispatchEvent(new Event('close'));
  }
}

describe('an exchange', () => {
  it.each([true, false])(
    'is reported unanswered once on a stream that closed while it opened (ended: %s)',
    async (ended) => {
      const stream = new DeadStream(ended);
      const reasons: string[] = [];
      const unexpected = (): void => {
        throw new Error('unexpected');
      };
      const exchanges = new Exchanges(
        {
          stack: {} as unknown as Libp2pStack,
          clock: realClock,
          findConnection: () =>
            ({ newStream: async () => stream as unknown as Stream }) as unknown as Connection,
          onRequest: unexpected,
          onResponse: unexpected,
          onRequestFailed: (_peer, _exchange, reason) => reasons.push(reason),
          onRefused: unexpected,
          onProgress: unexpected,
        },
        { maxExchangesPerPeer: 1, inboundExchangeTimeoutMs: 1000 },
      );
      await exchanges.sendRequest({ peer: PEER, exchange: 1, bytes: new Uint8Array(1), timeoutMs: 1000 });
      expect(reasons).toEqual(['cannot write to a closed stream']);
      expect(stream.aborted).toBe(true);
    },
  );
});

describe('the exchanges of one peer', () => {
  const running: Libp2pStack[] = [];
  afterEach(() => stopAll(running));

  it('are refused beyond the limit, and accepted again when one has ended', async () => {
    const { listener, dialler, dialled, accepted } = await connectedPair(running);
    const [open, answered, refused]: [RespondCallback[], number[], number[]] = [[], [], []];
    const sideOf = (stack: Libp2pStack): Exchanges =>
      new Exchanges(
        {
          stack,
          clock: realClock,
          findConnection: () => dialled,
          onRequest: (_peer, _bytes, answer) => open.push(answer),
          onResponse: (_peer, exchange) => answered.push(exchange),
          onRequestFailed: (_peer, exchange) => refused.push(exchange),
          onRefused: () => undefined,
          onProgress: () => undefined,
        },
        { maxExchangesPerPeer: 2, inboundExchangeTimeoutMs: 60_000 },
      );
    const server = sideOf(listener);
    const client = sideOf(dialler);
    await server.start();
    const ask = async (exchange: number): Promise<void> => {
      const before = open.length + refused.length;
      void client.sendRequest({ peer: PEER, exchange, bytes: Uint8Array.of(1), timeoutMs: 60_000 });
      await until('asked or refused', () => open.length + refused.length > before);
    };
    for (const exchange of [1, 2, 3]) await ask(exchange);
    open[0]?.(Uint8Array.of(2));
    await until(
      'ended',
      () => accepted.streams.filter(({ protocol }) => protocol.includes('/sync/')).length === 1,
    );
    await ask(4);
    expect({ asked: open.length, answered, refused }).toEqual({ asked: 3, answered: [1], refused: [3] });
    for (const side of [server, client]) side.stop();
  });
});
