/**
 * The private network that all connections belong to. Its key may change while the lung runs (ADR 41).
 *
 * After a change, connections that use a removed key close at once. If a key is demoted to merely accepted, the node
 * that dialled with it redials with the new key. It does so at random times, so that most links stay up.
 */
import type { Clock, ClusterKeys } from '../../ports.ts';
import type { eitherKey } from './either-key.ts';
import { networkKeyOf, swarmKeyOf } from './keys.ts';
import type { ConnectionProtector, MakeProtector, RawConnection } from './types.ts';

/**
 * Time in which a node replaces all connections that it dialled, in ms. A link is back after 60 to 100 ms, or 2 s on a
 * busy machine. With a value of 3 s on a busy machine, each of five nodes had no link at all for 2 s.
 */
const REPLACE_ALL_MS = 8_000;

export interface ProtectorMakers {
  /** libp2p's own, for one key */
  readonly preSharedKey: (init: { readonly psk: Uint8Array }) => MakeProtector;
  readonly eitherKey: typeof eitherKey;
}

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

  /** @throws RangeError when a key is too short */
  protector({ preSharedKey, eitherKey: either }: ProtectorMakers): MakeProtector {
    const withKey = (key: Uint8Array): MakeProtector => preSharedKey({ psk: swarmKeyOf(key) });
    withKey(this.#keys.own);
    return (components) => ({
      protect: async (connection: RawConnection, options) => {
        const { own, accepted } = this.#keys;
        const library: ConnectionProtector = withKey(own)(components);
        if (connection.direction === 'outbound' || accepted === null) {
          this.#opened(connection, own);
          return library.protect(connection, options);
        }
        const keys = [own, accepted];
        const found = (i: number): void => this.#opened(connection, keys[i] ?? own);
        return either(library, keys.map(networkKeyOf), found).protect(connection, options);
      },
    });
  }

  change(keys: ClusterKeys): void {
    this.#keys = keys;
    for (const [connection, key] of this.#connections) {
      if (!this.#isValid(key)) connection.abort(new Error('its cluster key is gone'));
      else if (connection.direction === 'outbound' && !isSame(key, keys.own))
        this.#clock.after(this.#rng() * REPLACE_ALL_MS, () => this.#replace(connection, key));
    }
  }

  #opened(connection: RawConnection, key: Uint8Array): void {
    this.#connections.set(connection, key);
    connection.addEventListener('close', () => this.#connections.delete(connection));
    // The keys may have changed during the handshake, which is still running in this turn.
    if (!this.#isValid(key)) setImmediate(() => connection.abort(new Error('its cluster key is gone')));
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
