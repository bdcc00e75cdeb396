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
import type { Logger } from '../../../ports.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { request, serve } from '../streams/request-response.ts';
import type { Connection, Stack } from '../libp2p/types.ts';

/**
 * More than a jumbo frame (9,000), and less than TCP sends before the first acknowledgement (ten segments of 1,460).
 */
const PROBE_BYTES = 10_240;
const PROTOCOL = { id: '/aethel/passage/1.0.0', requestBytesMax: PROBE_BYTES, responseBytesMax: PROBE_BYTES };
/** Time limit of the answering side. The asker has its own. */
const ANSWER_MS = 10_000;
/** Connections in a row on which large messages fail before the log warns. The first may be a momentary loss. */
const FAILURES_BEFORE_WARNING = 2;

/** Call it before libp2p starts. */
export function answerMtuProbes(stack: Stack): Promise<void> {
  return serve(stack, PROTOCOL, ANSWER_MS, (probe) => new Uint8Array(probe.length));
}

/** Resolves when large messages pass in both directions. Rejects when the connection closes before. */
export async function probeMtu(connection: Connection): Promise<void> {
  await request(connection, PROTOCOL, new Uint8Array(PROBE_BYTES), new AbortController().signal);
}

/**
 * Warns once for each series of failures, and says when it has ended.
 *
 * @param times connections in a row on which large messages did not pass; 0: they pass again
 */
export function logMtuFailures(logger: Logger, peer: NodeId, times: number): void {
  const fields = { tag: 'LATTICE_P2P', peer };
  if (times === 0) logger.info('large messages pass again', fields);
  if (times === FAILURES_BEFORE_WARNING)
    logger.warn('a member connects, but large messages do not pass: check the MTU on the way', fields);
}
