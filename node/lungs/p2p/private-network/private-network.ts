/**
 * Manages the keys of the private network, which is the outer encryption that keeps nodes without the cluster key off
 * all P2P connections. The other files in this folder implement the cipher (pnet.ts), derive its key (keys.ts) and
 * check the first bytes of each connection (greeting.ts).
 *
 * A node dials with one cluster key, which is called `own`. During a key rotation it also accepts connections with a
 * second key, which is called `accepted`. The keys may change while the node runs (see ADR 40):
 *
 * - Connections that use a key that was removed are closed immediately.
 * - If the own key becomes the accepted key, the node closes the connections that it dialled with that key, so that
 *   they are dialled again with the new key. It closes them at random times, so that most connections stay up at any
 *   moment.
 */
import type { Clock, ClusterKeys } from '../../../ports.ts';
import { deriveNetworkKey } from './keys.ts';
import type { protect as Protect } from './pnet.ts';
import type { ProtectorProvider, RawConnection } from '../libp2p/types.ts';

/**
 * A node spreads the replacement of its outbound connections over this period. Dialling again can take 2 s on a busy
 * machine, and the period must be several times as long. A period of 3 s sometimes left a node with no connection.
 */
const REPLACEMENT_PERIOD_MS = 8_000;

/** Holds the current cluster keys, and tracks which key each open connection uses. */
export class PrivateNetwork {
  readonly #clock: Clock;
  readonly #random: () => number;
  /** Maps each open connection to the cluster key with which it was opened. */
  readonly #keyByConnection = new Map<RawConnection, Uint8Array>();
  #keys: ClusterKeys;

  /**
   * Creates a network with its initial keys.
   *
   * @param keys the cluster keys, of at least 32 bytes each
   * @param random returns a random number in [0, 1)
   */
  constructor(keys: ClusterKeys, clock: Clock, random: () => number) {
    this.#keys = keys;
    this.#clock = clock;
    this.#random = random;
  }

  /**
   * Creates the value for libp2p's `connectionProtector` option, which encrypts each new connection.
   *
   * @param protect the function from pnet.ts. It is a parameter because importing that file loads parts of libp2p.
   * @throws RangeError if this node's own key is too short
   */
  createProtectorProvider(protect: typeof Protect): ProtectorProvider {
    // The result is unused. The call makes an invalid key fail now, instead of at the first connection.
    deriveNetworkKey(this.#keys.own);

    return () => ({
      protect: async (connection: RawConnection, options) => {
        const { own, accepted } = this.#keys;
        const clusterKeys = accepted === null ? [own] : [own, accepted];
        const onKeySelected = (keyIndex: number): void =>
          this.#trackConnection(connection, clusterKeys[keyIndex] ?? own);
        return protect(connection, { keys: clusterKeys.map(deriveNetworkKey), onKeySelected }, options);
      },
    });
  }

  /** Replaces the keys, and closes or replaces the connections that use an outdated key. */
  setKeys(keys: ClusterKeys): void {
    this.#keys = keys;
    for (const [connection, key] of this.#keyByConnection) this.#enforceCurrentKeys(connection, key);
  }

  #trackConnection(connection: RawConnection, key: Uint8Array): void {
    if (connection.status !== 'open') return;
    this.#keyByConnection.set(connection, key);
    connection.addEventListener('close', () => this.#keyByConnection.delete(connection));

    // The keys may have changed since the handshake began. The check is deferred, because the handshake's code is still
    // running in this turn of the event loop.
    if (!this.#isOwnKey(key)) setImmediate(() => this.#enforceCurrentKeys(connection, key));
  }

  #enforceCurrentKeys(connection: RawConnection, key: Uint8Array): void {
    if (!this.#isOwnKey(key) && !this.#isAcceptedKey(key)) {
      connection.abort(new Error('its cluster key is gone'));
      return;
    }

    if (connection.direction === 'outbound' && !this.#isOwnKey(key)) {
      const delayMs = this.#random() * REPLACEMENT_PERIOD_MS;
      this.#clock.setTimer(delayMs, () => this.#abortIfOutdated(connection, key));
    }
  }

  /** Aborts the connection so that it is dialled again, unless its key has become this node's own key again. */
  #abortIfOutdated(connection: RawConnection, key: Uint8Array): void {
    if (!this.#isOwnKey(key)) connection.abort(new Error('the cluster key changes'));
  }

  #isOwnKey(key: Uint8Array): boolean {
    return areKeysEqual(key, this.#keys.own);
  }

  #isAcceptedKey(key: Uint8Array): boolean {
    const { accepted } = this.#keys;
    return accepted !== null && areKeysEqual(key, accepted);
  }
}

function areKeysEqual(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0;
}
