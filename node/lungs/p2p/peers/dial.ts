/**
 * Performs a single libp2p dial on behalf of the redial loop in dialer.ts. A dial has three phases, and each phase has
 * its own timeout:
 *
 * 1. Until the remote machine accepts the TCP connection, the timeout is short. A network outage then costs little
 *    time, and the next connection attempt starts soon.
 * 2. Until the remote process responds, the timeout grows with each earlier failure.
 * 3. The handshake gets even more time, because a process that has responded is alive and merely busy.
 */
import type { Clock } from '../../../ports.ts';
import { isNodeId } from '../../../protocol/ids.ts';
import type { DialTimeout, DueAddress } from './address-book.ts';
import type { DialOutcome } from './dialer.ts';
import { isHandshakeFailure, reasonOf } from '../libp2p/errors.ts';
import { afterScaledTimeout } from '../../overload.ts';
import type { Health } from '../../overload.ts';
import { ACCEPTED, UNGREETED } from '../libp2p/stack.ts';
import type { HandshakeFailures } from '../links/handshake-failures.ts';
import type { Stack } from '../libp2p/types.ts';

export interface DialModules {
  readonly stack: Stack;
  readonly clock: Clock;
  /** Aborts the dial when the P2P transport stops. */
  readonly stop: AbortSignal;
  /** Called when the remote process has responded and the handshake begins. */
  readonly onHandshake: (address: DueAddress) => void;
  readonly handshakeFailures: HandshakeFailures;
  /** Returns the factor by which this node lengthens its timeouts while it is overloaded. */
  readonly health: Health;
}

export interface DialOptions {
  readonly handshakeTimeoutMs: number;
}

/**
 * libp2p reports this progress event when it starts the handshake. At that point the two sides have exchanged the
 * nonces of the outer encryption, so the remote process has responded.
 */
const HANDSHAKE_STARTED_EVENT = 'upgrader:encrypt-outbound-connection';

/**
 * Dials an address once, and returns the outcome. The promise never rejects.
 *
 * @param onAccepted called when the remote machine has accepted the TCP connection. From then on, the dial costs both
 *   nodes processor time.
 * @param abandonSignal aborts only this dial
 */
export async function dialOnce(
  dependencies: DialModules,
  options: DialOptions,
  address: DueAddress,
  onAccepted: () => void,
  abandonSignal: AbortSignal,
): Promise<DialOutcome> {
  const { stack, clock, stop, onHandshake, handshakeFailures, health } = dependencies;
  const controller = new AbortController();
  const abortDial = (): void => controller.abort(new Error('dial timed out'));

  const startedAt = clock.monotonicMs();
  let acceptedAt: number | null = null;
  let answeredMs: number | null = null;
  let timeout: DialTimeout | null = null;
  // The greeting consists of the fixed bytes with which every member of the cluster begins a connection.
  let greetingError: unknown = null;

  let cancelTimeout = (): void => undefined;
  const restartTimeout = (timeoutMs: number): void => {
    cancelTimeout();
    cancelTimeout = afterScaledTimeout(clock, timeoutMs, health, () => {
      timeout = { acceptedMs: acceptedAt === null ? 0 : clock.monotonicMs() - acceptedAt };
      abortDial();
    });
  };

  const onProgress = (event: { readonly type: string; readonly detail: unknown }): void => {
    switch (event.type) {
      case ACCEPTED:
        acceptedAt = clock.monotonicMs();
        restartTimeout(Math.max(address.timeoutMs, address.backoffMs));
        onAccepted();
        break;
      case UNGREETED:
        if (!controller.signal.aborted) greetingError = event.detail;
        break;
      case HANDSHAKE_STARTED_EVENT:
        answeredMs = clock.monotonicMs() - startedAt;
        restartTimeout(Math.max(options.handshakeTimeoutMs, address.backoffMs));
        onHandshake(address);
        break;
    }
  };

  restartTimeout(address.timeoutMs);
  stop.addEventListener('abort', abortDial);
  abandonSignal.addEventListener('abort', abortDial);

  try {
    const connection = await stack.dial(stack.multiaddr(address.text), {
      signal: controller.signal,
      onProgress,
    });
    const peer = connection.remotePeer.toString();
    if (isNodeId(peer)) return { kind: 'member', peer, answeredMs };
    return { kind: 'failed', reason: `${peer} is not an Ed25519 peer`, timeout };
  } catch (error) {
    const reason = greetingError === null ? reasonOf(error) : describeGreetingFailure(greetingError, error);
    const isOwnAddress = /dial self/i.test(reason);
    if (isOwnAddress) return { kind: 'self' };

    if (isHandshakeFailure(greetingError)) handshakeFailures.seen(address.text, reason);
    else if (isHandshakeFailure(error)) handshakeFailures.brokeOff(address.text, reason);
    return { kind: 'failed', reason, timeout };
  } finally {
    cancelTimeout();
    stop.removeEventListener('abort', abortDial);
    abandonSignal.removeEventListener('abort', abortDial);
  }
}

/**
 * Explains why the greeting failed, because libp2p reports only that the connection closed.
 *
 * A missing greeting is ambiguous. A node with a different cluster key closes the connection without a greeting (see
 * ADR 72), but so does a member that is shutting down or has too many handshakes.
 */
function describeGreetingFailure(greetingError: unknown, dialError: unknown): string {
  if (isHandshakeFailure(greetingError)) return reasonOf(greetingError);

  const cause = reasonOf(dialError);
  return `the peer closed the connection during the handshake, so it may have a different cluster key (${cause})`;
}
