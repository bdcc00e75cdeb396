/**
 * Implements the cipher of libp2p's private networks (pnet) with libsodium. It is the outer encryption of every P2P
 * connection. The package `@libp2p/pnet` implements the same protocol, but it supports only one key, and it crashes the
 * process after about 5,000 connections (see ADR 72).
 *
 * In pnet, each side first sends a nonce of 24 bytes. It then encrypts everything that it sends with XSalsa20, using
 * the shared key and its own nonce.
 *
 * While the cluster key is being changed, a node accepts two keys, but the protocol does not transmit which key is in
 * use. However, the dialling side sends first, and its first bytes are always the same greeting (see greeting.ts). The
 * accepting side therefore tries each of its keys on those bytes, and continues with the key that matches. If no key
 * matches, it continues with its primary key, and the handshake fails as usual. The inner Noise encryption then
 * authenticates the peer.
 *
 * @see https://github.com/libp2p/specs/blob/master/pnet/Private-Networks-PSK-V1.md
 */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import { AbstractMultiaddrConnection, byteStream } from '@libp2p/utils';
import sodium from 'sodium-native';
import { GREETING } from './greeting.ts';
import type { ConnectionProtector, RawConnection } from '../libp2p/types.ts';

const NONCE_BYTES = 24;
const PRIMARY_KEY_INDEX = 0;

type ProtectMethod = ConnectionProtector['protect'];

interface KeyOptions {
  /** The candidate keys, of 32 bytes each, with the primary key first. The dialling side uses only the primary key. */
  readonly keys: readonly Uint8Array[];
  /** Called once with the index of the key that the connection uses. The index is 0 if no key matches. */
  readonly onKeySelected: (keyIndex: number) => void;
}

interface CipherParameters extends KeyOptions {
  readonly localNonce: Uint8Array;
  readonly remoteNonce: Uint8Array;
}

interface Ciphers {
  readonly inbound: Cipher;
  readonly outbound: Cipher;
}

/** Exchanges nonces with the other side, and returns a connection that encrypts and decrypts all further data. */
export async function protect(
  connection: RawConnection,
  { keys, onKeySelected }: KeyOptions,
  options?: Parameters<ProtectMethod>[1],
): ReturnType<ProtectMethod> {
  const stream = byteStream(connection);
  const localNonce = randomBytes(NONCE_BYTES);
  const [receivedNonce] = await Promise.all([
    stream.read({ bytes: NONCE_BYTES, ...options }),
    stream.write(localNonce, options),
  ]);
  return new PrivateConnection(stream.unwrap(), {
    localNonce,
    remoteNonce: receivedNonce.slice(),
    keys,
    onKeySelected,
  });
}

/**
 * Wraps a socket in the cipher. libp2p's base class calls the `send…` methods for outgoing traffic. This class reports
 * incoming data and events by calling the inherited `on…` methods.
 */
class PrivateConnection extends AbstractMultiaddrConnection {
  readonly #connection: RawConnection;
  readonly #parameters: CipherParameters;
  /** The ciphers are null until the key has been selected. */
  #ciphers: Ciphers | null = null;
  /** The bytes that arrived before the key was selected. */
  #pendingBytes: Uint8Array = new Uint8Array(0);

  constructor(connection: RawConnection, parameters: CipherParameters) {
    super({
      log: connection.log.newScope('pnet'),
      remoteAddr: connection.remoteAddr,
      direction: connection.direction,
    });
    this.#connection = connection;
    this.#parameters = parameters;

    const isKeyKnown = connection.direction === 'outbound' || parameters.keys.length === 1;
    if (isKeyKnown) this.#selectKey(PRIMARY_KEY_INDEX);

    connection.addEventListener('message', ({ data }) => this.#receive(data.subarray()));
    connection.addEventListener('drain', () => this.onMuxerDrain());
    // `local` is true if this side has closed the connection.
    connection.addEventListener('close', ({ error, local }) => {
      if (error === undefined) this.onTransportClosed();
      else if (local === true) this.abort(error);
      else this.onRemoteReset();
    });
  }

  /** Decrypts incoming data in place and passes it on. Until the key is known, the data is buffered. */
  #receive(data: Uint8Array): void {
    if (this.#ciphers !== null) {
      this.onData(this.#ciphers.inbound.apply(data, data));
      return;
    }

    this.#pendingBytes = Buffer.concat([this.#pendingBytes, data]);
    if (this.#pendingBytes.length < GREETING.length) return;

    const keyIndex = this.#detectKeyIndex(this.#pendingBytes.subarray(0, GREETING.length));
    const { inbound } = this.#selectKey(keyIndex);
    this.onData(inbound.apply(this.#pendingBytes, this.#pendingBytes));
  }

  /** Returns the index of the key that decrypts the greeting correctly, or that of the primary key if none does. */
  #detectKeyIndex(encryptedGreeting: Uint8Array): number {
    const { keys, remoteNonce } = this.#parameters;
    const matchingIndex = keys.findIndex((key) => {
      const decrypted = new Cipher(remoteNonce, key).apply(encryptedGreeting);
      return timingSafeEqual(GREETING, decrypted);
    });
    return matchingIndex === -1 ? PRIMARY_KEY_INDEX : matchingIndex;
  }

  /** Creates the ciphers for both directions with the given key. */
  #selectKey(keyIndex: number): Ciphers {
    const { keys, localNonce, remoteNonce, onKeySelected } = this.#parameters;
    onKeySelected(keyIndex);

    // The index is always valid, so the empty key only satisfies the type checker.
    const key = keys[keyIndex] ?? new Uint8Array(0);
    this.#ciphers = { inbound: new Cipher(remoteNonce, key), outbound: new Cipher(localNonce, key) };
    return this.#ciphers;
  }

  sendData(data: { readonly byteLength: number; subarray(): Uint8Array }) {
    const { outbound } = this.#ciphers ?? this.#selectKey(PRIMARY_KEY_INDEX);
    const sentBytes = data.byteLength;
    const canSendMore = this.#connection.send(outbound.apply(data.subarray()));
    return { sentBytes, canSendMore };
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

/** The XSalsa20 stream cipher. Encryption and decryption are the same operation. */
class Cipher {
  readonly #state = Buffer.alloc(sodium.crypto_stream_xor_STATEBYTES);

  constructor(nonce: Uint8Array, key: Uint8Array) {
    sodium.crypto_stream_xor_init(this.#state, nonce, key);
  }

  /**
   * Encrypts or decrypts the next bytes of the stream.
   *
   * @param result the buffer for the output, which must be as long as `data`. Pass `data` itself to work in place.
   */
  apply(data: Uint8Array, result: Uint8Array = Buffer.allocUnsafe(data.length)): Uint8Array {
    // mutation point: private-network-cipher
    if (data.length > 0) sodium.crypto_stream_xor_update(this.#state, result, data);
    return result;
  }
}
