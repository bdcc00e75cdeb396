/**
 * The private network that all connections belong to. Its key may change while the lung runs (ADR 40).
 *
 * After a change, connections that use a removed key close at once. If a key is demoted to merely accepted, the node
 * that dialled with it redials with the new key. It does so at random times, so that most links stay up.
 */
import type { Clock, ClusterKeys } from '../../../ports.ts';
import { networkKeyOf } from './keys.ts';
import type { protect as Protect } from './pnet.ts';
import type { MakeProtector, RawConnection } from '../libp2p/types.ts';

/**
 * Time in which a node replaces all connections that it dialled, in ms. A link is back after 60 to 100 ms, or 2 s on a
 * busy machine. With a value of 3 s on a busy machine, each of five nodes had no link at all for 2 s.
 */
const REPLACE_ALL_MS = 8_000;

/** Holds the current keys, and knows the key of each open connection. */
export class PrivateNetwork {
  readonly #clock: Clock;
  readonly #rng: () => number;
  /** every open connection, and the cluster key under which it was opened */
  readonly #connections = new Map<RawConnection, Uint8Array>();
  #keys: ClusterKeys;

  /**
   * @param keys at least 32 bytes each
   * @param rng in [0, 1)
   */
  constructor(keys: ClusterKeys, clock: Clock, rng: () => number) {
    this.#keys = keys;
    this.#clock = clock;
    this.#rng = rng;
  }

  /**
   * @param protect passed in, because importing it loads parts of libp2p
   * @throws RangeError when the own key is too short
   */
  protector(protect: typeof Protect): MakeProtector {
    networkKeyOf(this.#keys.own);
    return () => ({
      protect: async (connection: RawConnection, options) => {
        const { own, accepted } = this.#keys;
        const keys = accepted === null ? [own] : [own, accepted];
        const found = (i: number): void => this.#opened(connection, keys[i] ?? own);
        return protect(connection, { keys: keys.map(networkKeyOf), found }, options);
      },
    });
  }

  change(keys: ClusterKeys): void {
    this.#keys = keys;
    for (const [connection, key] of this.#connections) this.#enforce(connection, key);
  }

  #opened(connection: RawConnection, key: Uint8Array): void {
    if (connection.status !== 'open') return;
    this.#connections.set(connection, key);
    connection.addEventListener('close', () => this.#connections.delete(connection));
    // The keys may have changed during the handshake, which is still running in this turn.
    if (!isSame(key, this.#keys.own)) setImmediate(() => this.#enforce(connection, key));
  }

  #enforce(connection: RawConnection, key: Uint8Array): void {
    if (!this.#isValid(key)) connection.abort(new Error('its cluster key is gone'));
    else if (connection.direction === 'outbound' && !isSame(key, this.#keys.own))
      this.#clock.after(this.#rng() * REPLACE_ALL_MS, () => this.#replace(connection, key));
  }

  #replace(connection: RawConnection, key: Uint8Array): void {
    if (!isSame(key, this.#keys.own)) connection.abort(new Error('the cluster key changes'));
  }

  #isValid(key: Uint8Array): boolean {
    const { own, accepted } = this.#keys;
    return isSame(key, own) || (accepted !== null && isSame(key, accepted));
  }
}

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.compare(a, b) === 0;
}
