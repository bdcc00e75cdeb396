/**
 * The private network while its key is being changed: this node dials with its own key, and accepts inbound connections
 * with that or the other key.
 *
 * Both sides of libp2p's pnet send a nonce of 24 bytes. They encrypt what follows with XSalsa20 under the shared key
 * and their own nonce. Nothing names the key. But the dialling side speaks first, and its first bytes are always the
 * same (greeting.ts). So the dialled side tries both keys on them and continues with the one that fits.
 * With a stranger none fits, and the handshake fails under our own key as usual. Noise inside then authenticates the
 * peer, as with one key.
 *
 * With one key, both sides use the library's own protector.
 *
 * @see https://github.com/libp2p/specs/blob/master/pnet/Private-Networks-PSK-V1.md
 */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import { AbstractMultiaddrConnection, byteStream } from '@libp2p/utils';
import sodium from 'sodium-native';
import { GREETING } from './greeting.ts';
import type { ConnectionProtector, RawConnection } from './types.ts';

const NONCE_BYTES = 24;

/**
 * @param own the library's protector with our own key
 * @param keys 32 bytes each, our own first
 * @param found called with the index of the dialling side's key; 0 if none fits
 */
export function eitherKey(
  own: ConnectionProtector,
  keys: readonly Uint8Array[],
  found: (key: number) => void,
): ConnectionProtector {
  return {
    protect: async (connection: RawConnection, options) => {
      if (connection.direction === 'outbound') return own.protect(connection, options);
      const bytes = byteStream(connection);
      const localNonce = randomBytes(NONCE_BYTES);
      const [remoteNonce] = await Promise.all([
        bytes.read({ bytes: NONCE_BYTES, ...options }),
        bytes.write(localNonce, options),
      ]);
      return new EitherKeyConnection(bytes.unwrap(), {
        localNonce,
        remoteNonce: remoteNonce.subarray(),
        keys,
        found,
      });
    },
  };
}

interface Secrets {
  readonly localNonce: Uint8Array;
  readonly remoteNonce: Uint8Array;
  readonly keys: readonly Uint8Array[];
  readonly found: (key: number) => void;
}

interface Ciphers {
  readonly inbound: Cipher;
  readonly outbound: Cipher;
}

/** Like the library's connection, but it finds the key from the first bytes. */
class EitherKeyConnection extends AbstractMultiaddrConnection {
  readonly #connection: RawConnection;
  readonly #secrets: Secrets;
  #ciphers: Ciphers | null = null;
  /** bytes that arrived before the key was known */
  #early: Uint8Array = new Uint8Array(0);

  constructor(connection: RawConnection, secrets: Secrets) {
    super({
      log: connection.log.newScope('either-key'),
      remoteAddr: connection.remoteAddr,
      direction: connection.direction,
    });
    this.#connection = connection;
    this.#secrets = secrets;
    connection.addEventListener('message', ({ data }) => this.#take(data.subarray()));
    connection.addEventListener('drain', () => this.onMuxerDrain());
    connection.addEventListener('close', ({ error, local }) => {
      if (error === undefined) this.onTransportClosed();
      else if (local === true) this.abort(error);
      else this.onRemoteReset();
    });
  }

  #take(data: Uint8Array): void {
    if (this.#ciphers !== null) return this.onData(this.#ciphers.inbound.apply(data));
    this.#early = Buffer.concat([this.#early, data]);
    if (this.#early.length < GREETING.length) return;
    const { keys, remoteNonce } = this.#secrets;
    const first = this.#early.subarray(0, GREETING.length);
    const fitting = keys.findIndex((key) =>
      timingSafeEqual(GREETING, new Cipher(remoteNonce, key).apply(first)),
    );
    const { inbound } = this.#settle(fitting);
    this.onData(inbound.apply(this.#early));
  }

  /** @param fitting index of the key; -1: none fits, so our own */
  #settle(fitting: number): Ciphers {
    const { keys, localNonce, remoteNonce, found } = this.#secrets;
    const index = Math.max(0, fitting);
    found(index);
    const settled = keys[index] ?? new Uint8Array(0);
    this.#ciphers = { inbound: new Cipher(remoteNonce, settled), outbound: new Cipher(localNonce, settled) };
    return this.#ciphers;
  }

  sendData(data: { readonly byteLength: number; subarray(): Uint8Array }) {
    const { outbound } = this.#ciphers ?? this.#settle(-1);
    return {
      sentBytes: data.byteLength,
      canSendMore: this.#connection.send(outbound.apply(data.subarray())),
    };
  }

  async sendClose(options?: Parameters<RawConnection['close']>[0]): Promise<void> {
    await this.#connection.close(options);
  }

  sendReset(error: Error): void {
    this.#connection.abort(error);
  }

  sendPause(): void {
    this.#connection.pause();
  }

  sendResume(): void {
    this.#connection.resume();
  }
}

/** XSalsa20 as a stream. Encryption and decryption are the same operation. */
class Cipher {
  readonly #state = Buffer.alloc(sodium.crypto_stream_xor_STATEBYTES);

  constructor(nonce: Uint8Array, key: Uint8Array) {
    sodium.crypto_stream_xor_init(this.#state, nonce, key);
  }

  apply(data: Uint8Array): Uint8Array {
    const result = new Uint8Array(data.length);
    if (data.length > 0) sodium.crypto_stream_xor_update(this.#state, result, data);
    return result;
  }
}
