/**
 * One dial. Its first timeout is short, so that a cut costs little and the next SYN goes out soon. Once the other
 * machine has accepted the connection, the dial waits longer with each failure. The handshake gets more time again,
 * because a process that answered is alive and only busy.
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
  /** aborts the dial */
  readonly stop: AbortSignal;
  /** the other process has answered, and the handshake begins */
  readonly onHandshake: (address: DueAddress) => void;
  readonly handshakeFailures: HandshakeFailures;
  readonly health: Health;
}

export interface DialOptions {
  readonly handshakeTimeoutMs: number;
}

/** libp2p reports this event once the private network's nonces are exchanged */
const ANSWERED = 'upgrader:encrypt-outbound-connection';

/**
 * Never rejects.
 * @param accepted called when the other machine has accepted the connection, which from then on costs both nodes work
 * @param abandoned ends this dial only
 */
export async function dialOnce(
  modules: DialModules,
  options: DialOptions,
  address: DueAddress,
  accepted: () => void,
  abandoned: AbortSignal,
): Promise<DialOutcome> {
  const { stack, clock, stop, onHandshake, handshakeFailures, health } = modules;
  const abort = new AbortController();
  const giveUp = (): void => abort.abort(new Error('dial timed out'));
  const startedAt = clock.monotonicMs();
  let answeredMs: number | null = null;
  let acceptedAt: number | null = null;
  let timeout: DialTimeout | null = null;
  let ungreeted: unknown = null;
  let cancel = (): void => undefined;
  const limitTo = (ms: number): void => {
    cancel();
    cancel = afterScaledTimeout(clock, ms, health, () => {
      timeout = { acceptedMs: acceptedAt === null ? 0 : clock.monotonicMs() - acceptedAt };
      giveUp();
    });
  };
  limitTo(address.timeoutMs);
  stop.addEventListener('abort', giveUp);
  abandoned.addEventListener('abort', giveUp);
  try {
    const connection = await stack.dial(stack.multiaddr(address.text), {
      signal: abort.signal,
      onProgress: (event) => {
        const type: string = event.type;
        if (type === ACCEPTED) {
          acceptedAt = clock.monotonicMs();
          limitTo(Math.max(address.timeoutMs, address.backoffMs));
          accepted();
        }
        if (type === UNGREETED && !abort.signal.aborted) ungreeted = event.detail;
        if (type !== ANSWERED) return;
        answeredMs = clock.monotonicMs() - startedAt;
        limitTo(Math.max(options.handshakeTimeoutMs, address.backoffMs));
        onHandshake(address);
      },
    });
    const peer = connection.remotePeer.toString();
    return isNodeId(peer)
      ? { kind: 'member', peer, answeredMs }
      : { kind: 'failed', reason: `${peer} is not an Ed25519 peer`, timeout };
  } catch (error) {
    const reason = ungreeted === null ? reasonOf(error) : whyUngreeted(ungreeted, error);
    if (/dial self/i.test(reason)) return { kind: 'self' };
    if (isHandshakeFailure(ungreeted)) handshakeFailures.seen(address.text, reason);
    else if (isHandshakeFailure(error)) handshakeFailures.brokeOff(address.text, reason);
    return { kind: 'failed', reason, timeout };
  } finally {
    cancel();
    stop.removeEventListener('abort', giveUp);
    abandoned.removeEventListener('abort', giveUp);
  }
}

/**
 * libp2p reports only that the connection is closed. A member with another key closes it without a greeting (ADR 72),
 * but so does one that stops or has too many handshakes.
 */
function whyUngreeted(ungreeted: unknown, error: unknown): string {
  if (isHandshakeFailure(ungreeted)) return reasonOf(ungreeted);
  return `the connection closed before its greeting, so it may have another cluster key (${reasonOf(error)})`;
}
