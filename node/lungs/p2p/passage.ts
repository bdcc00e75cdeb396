/**
 * Tests whether a fresh connection carries data, by sending a message longer than any usual packet in each direction.
 * Small messages are not enough. Where the path drops packets above some size (an MTU hole), handshakes, subscriptions
 * and heartbeats pass, and the first large message blocks everything behind it. A link that depended on heartbeats
 * alone would come and go for ever.
 *
 *   frame: PROBE_BYTES ──▶      ◀── frame: PROBE_BYTES
 *
 * One test per connection is enough. Later losses also stall its heartbeats, so it is given up, and the next connection
 * is tested again.
 */
import type { Logger } from '../../ports.ts';
import type { NodeId } from '../../protocol/ids.ts';
import { NARROW_TIMES } from './options.ts';
import { reasonOf } from './failures.ts';
import { frameOf, readFrame } from './framing.ts';
import type { Connection, Stack, Stream } from './types.ts';

const PASSAGE_PROTOCOL = '/aethel/passage/1.0.0';
/**
 * More than a jumbo frame (9,000), and less than TCP sends before the first acknowledgement (ten segments of 1,460).
 */
const PROBE_BYTES = 10_240;
const STREAMS_MAX = 4;
/** Time limit of the answering side. The asker has its own. */
const ANSWER_MS = 10_000;

export class Passage {
  readonly #stack: Stack;

  constructor(stack: Stack) {
    this.#stack = stack;
  }

  async start(): Promise<void> {
    await this.#stack.handle(PASSAGE_PROTOCOL, (stream) => void answer(stream), {
      maxInboundStreams: STREAMS_MAX,
      maxOutboundStreams: STREAMS_MAX,
    });
  }

  /** Resolves when large messages pass in both directions. Rejects when the connection closes before. */
  async proveOn(connection: Connection): Promise<void> {
    let stream: Stream | null = null;
    const signal = new AbortController().signal;
    try {
      stream = await connection.newStream(PASSAGE_PROTOCOL, { signal, maxOutboundStreams: STREAMS_MAX });
      const reply = readFrame(stream, PROBE_BYTES, signal);
      // If sending throws first, nobody awaits the reply, and its rejection would be unhandled.
      reply.catch(() => undefined);
      stream.send(frameOf(new Uint8Array(PROBE_BYTES)));
      await reply;
    } finally {
      stream?.abort(new Error('passage known'));
    }
  }
}

async function answer(stream: Stream): Promise<void> {
  const signal = AbortSignal.timeout(ANSWER_MS);
  try {
    const probe = await readFrame(stream, PROBE_BYTES, signal);
    stream.send(frameOf(new Uint8Array(probe.length)));
    await stream.close({ signal });
  } catch (error) {
    stream.abort(error instanceof Error ? error : new Error(reasonOf(error)));
  }
}

/**
 * Warns once per series, at the second failure, because the first may be a momentary loss.
 *
 * @param times connections in a row on which large messages did not pass; 0: they pass again
 */
export function logNarrow(logger: Logger, peer: NodeId, times: number): void {
  const fields = { tag: 'LATTICE_P2P', peer };
  if (times === 0) logger.info('large messages pass again', fields);
  if (times === NARROW_TIMES)
    logger.warn('a member connects, but large messages do not pass: check the MTU on the way', fields);
}
