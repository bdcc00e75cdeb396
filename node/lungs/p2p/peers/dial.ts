/**
 * One dial with two timeouts. The first is short and lasts until the other process sends anything, so that a cut costs
 * little and the next SYN goes out soon. The second is longer and covers the handshake, because a process that answered
 * is alive and only busy. If this node turns out to be strained, it waits longer, because the answer may have arrived
 * unread.
 */
import type { Clock } from '../../../ports.ts';
import { isNodeId } from '../../../protocol/ids.ts';
import type { DueAddress } from './address-book.ts';
import type { DialOutcome } from './dialer.ts';
import { isHandshakeFailure, reasonOf } from '../libp2p/errors.ts';
import { afterScaledTimeout } from '../../overload.ts';
import type { Strain } from '../../overload.ts';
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
  readonly strain: () => Strain;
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
  const { stack, clock, stop, onHandshake, handshakeFailures, strain } = modules;
  const abort = new AbortController();
  const giveUp = (): void => abort.abort(new Error('dial timed out'));
  const startedAt = clock.monotonicMs();
  let answeredMs: number | null = null;
  let isTimeout = false;
  let ungreeted: unknown = null;
  let cancel = afterScaledTimeout(clock, address.timeoutMs, strain, () => {
    isTimeout = true;
    giveUp();
  });
  stop.addEventListener('abort', giveUp);
  abandoned.addEventListener('abort', giveUp);
  try {
    const connection = await stack.dial(stack.multiaddr(address.text), {
      signal: abort.signal,
      onProgress: (event) => {
        const type: string = event.type;
        if (type === ACCEPTED) accepted();
        if (type === UNGREETED && !abort.signal.aborted) ungreeted = event.detail;
        if (type !== ANSWERED) return;
        answeredMs = clock.monotonicMs() - startedAt;
        cancel();
        cancel = afterScaledTimeout(clock, options.handshakeTimeoutMs, strain, giveUp);
        onHandshake(address);
      },
    });
    const peer = connection.remotePeer.toString();
    return isNodeId(peer)
      ? { kind: 'member', peer, answeredMs }
      : { kind: 'failed', reason: `${peer} is not an Ed25519 peer`, isTimeout };
  } catch (error) {
    const reason = ungreeted === null ? reasonOf(error) : whyUngreeted(ungreeted, error);
    if (/dial self/i.test(reason)) return { kind: 'self' };
    if (isHandshakeFailure(ungreeted)) handshakeFailures.seen(address.text, reason);
    else if (isHandshakeFailure(error)) handshakeFailures.brokeOff(address.text, reason);
    return { kind: 'failed', reason, isTimeout };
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
