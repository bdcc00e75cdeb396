/**
 * Tests whether a new connection can carry large messages. One side sends a message that is longer than any usual
 * packet, and the other side responds with a message of the same length. links.ts uses a connection only after this
 * probe has passed.
 *
 * Some network paths silently drop packets above a certain size (an MTU black hole). On such a path, handshakes,
 * subscriptions and heartbeats all pass, but the first large message blocks everything behind it. If the node relied on
 * heartbeats alone, it would keep accepting and then losing the connection forever.
 *
 * One probe per connection is enough. If large packets are lost later, the connection's heartbeats stall too. The node
 * then closes the connection and probes the next one.
 */
import type { Logger } from '../../../ports.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { sendProtocolRequest, serveProtocol } from '../streams/request-response.ts';
import type { Connection, Libp2pStack } from '../libp2p/types.ts';

/**
 * The probe is larger than a jumbo frame (9,000 bytes), so it fills at least one packet of any usual size. It is also
 * small enough for a single round trip: TCP sends ten segments of 1,460 bytes before it waits for an acknowledgement.
 */
const PROBE_BYTES = 10_240;

const PROTOCOL = { id: '/aethel/passage/1.0.0', maxRequestBytes: PROBE_BYTES, maxResponseBytes: PROBE_BYTES };

/** The time limit of the responding side. The requesting side has its own timeout in links.ts. */
const RESPONSE_TIMEOUT_MS = 10_000;

/** A warning is logged after this many consecutive failures. A single failure may be a momentary packet loss. */
const FAILURES_BEFORE_WARNING = 2;

/** Registers the handler that responds to the probes of other nodes. Call this function before libp2p starts. */
export function serveMtuProbes(stack: Libp2pStack): Promise<void> {
  return serveProtocol(stack, PROTOCOL, RESPONSE_TIMEOUT_MS, (probe) => new Uint8Array(probe.length));
}

/** Resolves when a large message has passed in each direction. Rejects if the connection closes first. */
export async function probeMtu(connection: Connection): Promise<void> {
  // The probe needs no timeout of its own, because links.ts closes the connection if the probe takes too long.
  const neverAbortedSignal = new AbortController().signal;
  await sendProtocolRequest(connection, PROTOCOL, new Uint8Array(PROBE_BYTES), neverAbortedSignal);
}

/**
 * Logs a warning when probes of a peer keep failing, and a message when they pass again.
 *
 * @param failureCount The number of consecutive failed probes. It is 0 when a probe has passed after earlier failures.
 */
export function logMtuFailures(logger: Logger, peer: NodeId, failureCount: number): void {
  const fields = { tag: 'LATTICE_P2P', peer };
  if (failureCount === 0) logger.info('large messages reach the member again', fields);
  if (failureCount === FAILURES_BEFORE_WARNING) {
    logger.warn(
      'a member connects, but large messages do not pass; check the MTU of the network path, such as a VPN',
      fields,
    );
  }
}
