/**
 * Checks the first bytes that the other side of a connection sends, before libp2p sees any of them (ADR 72).
 *
 * The private network's cipher has no authentication, and the sender chooses its nonce. multistream-select waits,
 * answers or closes depending on each byte that it reads, so it would tell a stranger the key stream of any nonce, byte
 * by byte. Between members, both sides always begin with the same 28 bytes. These are compared as a whole.
 */
import { timingSafeEqual } from 'node:crypto';
import { handshakeFailure } from '../libp2p/errors.ts';
import type { ConnectionProtector } from '../libp2p/types.ts';

/** The header of multistream-select, and the only protocol that a member proposes or accepts here. */
export const GREETING = Buffer.from('\x13/multistream/1.0.0\n\x07/noise\n');

/** A socket after the private network's protector has wrapped it. */
type Protected = Awaited<ReturnType<ConnectionProtector['protect']>>;

/**
 * Call it before anything else listens to the connection. Other listeners get nothing until the greeting is complete,
 * and then all bytes. A wrong greeting aborts the connection.
 *
 * @returns resolves with the right greeting; rejects with a wrong one, or when the connection closes
 */
export function greeting(connection: Protected, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    let heard: Uint8Array = new Uint8Array(0);
    const done = (): void => {
      connection.removeEventListener('message', onData);
      connection.removeEventListener('close', gone);
      signal?.removeEventListener('abort', gone);
    };
    const onData = (event: Heard): void => {
      event.stopImmediatePropagation();
      heard = Buffer.concat([heard, event.data.subarray()]);
      if (heard.length < GREETING.length) return;
      done();
      if (!timingSafeEqual(heard.subarray(0, GREETING.length), GREETING))
        return refuse(handshakeFailure('it does not have the cluster key'));
      connection.unshift(heard);
      resolve();
    };
    const gone = (): void => {
      done();
      refuse(new Error('said nothing'));
    };
    const refuse = (error: Error): void => {
      connection.abort(error);
      reject(error);
    };
    connection.addEventListener('message', onData);
    connection.addEventListener('close', gone);
    signal?.addEventListener('abort', gone);
  });
}

interface Heard extends Event {
  readonly data: Parameters<Protected['unshift']>[0];
}
