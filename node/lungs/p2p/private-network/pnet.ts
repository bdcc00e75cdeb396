/**
 * The cipher of libp2p's private networks (pnet), on libsodium. `@libp2p/pnet` speaks the same protocol, but it knows
 * only one key, and it ends the process after about 5,000 connections (ADR 72).
 *
 * Both sides of libp2p's pnet send a nonce of 24 bytes. They encrypt what follows with XSalsa20 under the shared key
 * and their own nonce. Nothing names the key. But the dialling side speaks first, and its first bytes are always the
 * same (greeting.ts). So the dialled side tries its keys on them and continues with the one that fits.
 * With a stranger none fits, and the handshake fails under our own key as usual. Noise inside then authenticates the
 * peer.
 *
 * @see https://github.com/libp2p/specs/blob/master/pnet/Private-Networks-PSK-V1.md
 */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import { AbstractMultiaddrConnection, byteStream } from '@libp2p/utils';
import sodium from 'sodium-native';
import { GREETING } from './greeting.ts';
import type { ConnectionProtector, RawConnection } from '../libp2p/types.ts';

const NONCE_BYTES = 24;

type Protect = ConnectionProtector['protect'];

/**
 * Exchanges the nonces, and returns the encrypted connection.
 *
 * @param keys 32 bytes each, our own first. The dialling side uses only that one
 * @param found called once with the index of the connection's key; 0 if none fits
 */
export async function protect(
  connection: RawConnection,
  { keys, found }: Pick<Secrets, 'keys' | 'found'>,
  options?: Parameters<Protect>[1],
): ReturnType<Protect> {
  const bytes = byteStream(connection);
  const localNonce = randomBytes(NONCE_BYTES);
  const [heard] = await Promise.all([
    bytes.read({ bytes: NONCE_BYTES, ...options }),
    bytes.write(localNonce, options),
  ]);
  return new PrivateConnection(bytes.unwrap(), { localNonce, remoteNonce: heard.slice(), keys, found });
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

class PrivateConnection extends AbstractMultiaddrConnection {
  readonly #connection: RawConnection;
  readonly #secrets: Secrets;
  #ciphers: Ciphers | null = null;
  /** bytes that arrived before the key was known */
  #early: Uint8Array = new Uint8Array(0);

  constructor(connection: RawConnection, secrets: Secrets) {
    super({
      log: connection.log.newScope('pnet'),
      remoteAddr: connection.remoteAddr,
      direction: connection.direction,
    });
    this.#connection = connection;
    this.#secrets = secrets;
    if (connection.direction === 'outbound' || secrets.keys.length === 1) this.#selectKey(0);
    connection.addEventListener('message', ({ data }) => this.#receive(data.subarray()));
    connection.addEventListener('drain', () => this.onMuxerDrain());
    connection.addEventListener('close', ({ error, local }) => {
      if (error === undefined) this.onTransportClosed();
      else if (local === true) this.abort(error);
      else this.onRemoteReset();
    });
  }

  #receive(data: Uint8Array): void {
    if (this.#ciphers !== null) return this.onData(this.#ciphers.inbound.apply(data, data));
    this.#early = Buffer.concat([this.#early, data]);
    if (this.#early.length < GREETING.length) return;
    const { keys, remoteNonce } = this.#secrets;
    const first = this.#early.subarray(0, GREETING.length);
    const fitting = keys.findIndex((key) =>
      timingSafeEqual(GREETING, new Cipher(remoteNonce, key).apply(first)),
    );
    const { inbound } = this.#selectKey(fitting);
    this.onData(inbound.apply(this.#early, this.#early));
  }

  /** @param fitting index of the key; -1: none fits, so our own */
  #selectKey(fitting: number): Ciphers {
    const { keys, localNonce, remoteNonce, found } = this.#secrets;
    const index = Math.max(0, fitting);
    found(index);
    const key = keys[index] ?? new Uint8Array(0);
    this.#ciphers = { inbound: new Cipher(remoteNonce, key), outbound: new Cipher(localNonce, key) };
    return this.#ciphers;
  }

  sendData(data: { readonly byteLength: number; subarray(): Uint8Array }) {
    const { outbound } = this.#ciphers ?? this.#selectKey(-1);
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

  /** @param result as long as `data`, or `data` itself */
  apply(data: Uint8Array, result: Uint8Array = Buffer.allocUnsafe(data.length)): Uint8Array {
    // mutation point: private-network-cipher
    if (data.length > 0) sodium.crypto_stream_xor_update(this.#state, result, data);
    return result;
  }
}
