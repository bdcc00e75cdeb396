/**
 * Checks the first bytes that the other side of a connection sends, before libp2p sees any of them (see ADR 72).
 * Between members of the cluster, both sides always begin with the same 28 bytes, which are called the greeting.
 *
 * The check prevents an attack on the cipher of the private network, which is the outer encryption with the cluster key
 * (see pnet.ts). That cipher has no authentication, and the sender chooses the nonce. libp2p's protocol negotiation
 * (multistream-select) waits, responds or closes depending on each byte that it reads. An attacker without the key
 * could use those reactions to guess the key stream of any nonce, one byte at a time. This file therefore reacts only
 * after all 28 bytes have arrived, so an attacker would have to guess all of them at once.
 */
import { timingSafeEqual } from 'node:crypto';
import { createHandshakeFailure } from '../libp2p/errors.ts';
import type { ConnectionProtector } from '../libp2p/types.ts';

/**
 * The header of multistream-select, followed by the only encryption protocol that a member proposes or accepts. Each of
 * the two lines begins with a byte that holds its length.
 */
export const GREETING = Buffer.from('\x13/multistream/1.0.0\n\x07/noise\n');

/** A socket that is wrapped in the private network's encryption. */
type ProtectedConnection = Awaited<ReturnType<ConnectionProtector['protect']>>;

interface DataEvent extends Event {
  readonly data: Parameters<ProtectedConnection['unshift']>[0];
}

/**
 * Resolves when the correct greeting has arrived. Aborts the connection and rejects if the greeting is wrong, if the
 * connection closes first, or if the signal is aborted.
 *
 * Call this function before anything else listens to the connection. Other listeners receive nothing until the greeting
 * is complete, and then receive all bytes, including the greeting.
 */
export function waitForGreeting(connection: ProtectedConnection, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    let receivedBytes: Uint8Array = new Uint8Array(0);

    const removeListeners = (): void => {
      connection.removeEventListener('message', onData);
      connection.removeEventListener('close', onInterrupted);
      signal?.removeEventListener('abort', onInterrupted);
    };

    const refuse = (error: Error): void => {
      connection.abort(error);
      reject(error);
    };

    const onData = (event: DataEvent): void => {
      event.stopImmediatePropagation();
      receivedBytes = Buffer.concat([receivedBytes, event.data.subarray()]);
      if (receivedBytes.length < GREETING.length) return;

      removeListeners();
      const isCorrect = timingSafeEqual(receivedBytes.subarray(0, GREETING.length), GREETING);
      if (!isCorrect) {
        refuse(createHandshakeFailure('the peer does not have the cluster key'));
        return;
      }

      // Put the bytes back, so that libp2p can read them.
      connection.unshift(receivedBytes);
      resolve();
    };

    const onInterrupted = (): void => {
      removeListeners();
      refuse(new Error('the peer sent no handshake'));
    };

    connection.addEventListener('message', onData);
    connection.addEventListener('close', onInterrupted);
    signal?.addEventListener('abort', onInterrupted);
  });
}
