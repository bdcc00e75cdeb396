/**
 * The client side of an encrypted session with another member of the cluster. ../client/member-client.ts uses this file
 * to build the bodies of its HTTP requests.
 *
 * A session begins with a handshake of the Noise protocol, which consists of three messages (see handshake.ts). It
 * costs only one round trip, because message 3 is sent together with every request until the first response has
 * arrived. All those requests have the format "first request".
 *
 * In this table, `+` means concatenation, and the request number is a 32-bit big-endian integer:
 *
 *   purpose         first byte   rest of the request body                                response body
 *   handshake       1            message 1                                               session id + message 2
 *   first request   2            session id + request number + message 3 + ciphertext    ciphertext
 *   later request   3            session id + request number + ciphertext                ciphertext
 */
import type { NodeId } from '../../../protocol/ids.ts';
import {
  initiateHandshake,
  MESSAGE_2_BYTES,
  type HandshakeCredentials,
  type HandshakeInitiator,
  type SessionKeys,
} from './handshake.ts';
import { decryptMessage, encryptMessage, type Message } from './message.ts';

/** The values of the first byte of a request body. */
export const BODY_TYPE = { handshake: 1, firstRequest: 2, laterRequest: 3 } as const;
export const SESSION_ID_BYTES = 16;
export const REQUEST_NUMBER_BYTES = 4;

/**
 * A session is replaced at this age, which limits how much traffic a stolen session key can decrypt. A new handshake is
 * cheap.
 */
export const SESSION_LIFETIME_MS = 600_000;

/** To detect replays, the server stores each `requestNumber + 1` in 32 bits. This is the highest number that fits. */
const MAX_REQUEST_NUMBER = 2 ** 32 - 2;

/** The body of one HTTP request, together with the function that decrypts its response. */
export interface EncryptedRequest {
  readonly bytes: Uint8Array;
  /** Decrypts the response body. Returns null if the body is not the authentic response to this request. */
  readonly decrypt: (responseBody: Uint8Array) => Message | null;
}

interface ClientSessionOptions {
  readonly sessionId: Uint8Array;
  readonly keys: SessionKeys;
  readonly message3: Uint8Array;
  /** The pre-shared key that the handshake used. */
  readonly psk: Uint8Array;
  /** The monotonic time at which the session was opened. */
  readonly startedAtMs: number;
}

/** Numbers and encrypts the requests to one member. Use `ClientHandshake` to create a session. */
export class ClientSession {
  readonly #sessionId: Uint8Array;
  readonly #keys: SessionKeys;
  readonly #psk: Uint8Array;
  readonly #startedAtMs: number;
  /** The last handshake message. It becomes null with the first response, which proves that the member has got it. */
  #message3: Uint8Array | null;
  #nextRequestNumber = 0;

  constructor({ sessionId, keys, message3, psk, startedAtMs }: ClientSessionOptions) {
    this.#sessionId = sessionId;
    this.#keys = keys;
    this.#message3 = message3;
    this.#psk = psk;
    this.#startedAtMs = startedAtMs;
  }

  /** The authenticated member at the other end of the session. */
  get peer(): NodeId {
    return this.#keys.peer;
  }

  /**
   * Returns whether the session may be used for another request.
   *
   * @param currentPsk The pre-shared key that is derived from the current cluster key. A session that was opened with
   *   another key is no longer usable.
   * @param nowMs The current time on the monotonic clock.
   */
  isUsable(currentPsk: Uint8Array, nowMs: number): boolean {
    const isYoungEnough = nowMs - this.#startedAtMs < SESSION_LIFETIME_MS;
    const hasNumbersLeft = this.#nextRequestNumber <= MAX_REQUEST_NUMBER;
    return isYoungEnough && hasNumbersLeft && areBytesEqual(currentPsk, this.#psk);
  }

  encrypt(message: Message): EncryptedRequest {
    const { requestKey, responseKey } = this.#keys;
    const requestNumber = this.#nextRequestNumber;
    this.#nextRequestNumber += 1;

    const prefixFields = this.#createPrefixFields(requestNumber);
    const ciphertext = encryptMessage(requestKey, requestNumber, message);
    return {
      bytes: Buffer.concat([...prefixFields, ciphertext]),
      decrypt: (responseBody) => {
        const response = decryptMessage(responseKey, requestNumber, responseBody);
        if (response !== null) this.#message3 = null;
        return response;
      },
    };
  }

  /** Returns the fields that precede the ciphertext in the body of a request. */
  #createPrefixFields(requestNumber: number): readonly Uint8Array[] {
    const numberBytes = Buffer.alloc(REQUEST_NUMBER_BYTES);
    numberBytes.writeUInt32BE(requestNumber);

    if (this.#message3 === null) return [Uint8Array.of(BODY_TYPE.laterRequest), this.#sessionId, numberBytes];
    return [Uint8Array.of(BODY_TYPE.firstRequest), this.#sessionId, numberBytes, this.#message3];
  }
}

/** Opens a session. Send `requestBody` to the member, and pass the body of the response to `finish`. */
export class ClientHandshake {
  readonly requestBody: Uint8Array;
  readonly #initiator: HandshakeInitiator;
  readonly #psk: Uint8Array;

  /**
   * Begins a handshake.
   *
   * @param psk The 32-byte pre-shared key, which is derived from the cluster key.
   */
  constructor(credentials: HandshakeCredentials, psk: Uint8Array) {
    this.#psk = psk;
    this.#initiator = initiateHandshake(credentials, psk);
    this.requestBody = Buffer.concat([Uint8Array.of(BODY_TYPE.handshake), this.#initiator.message1]);
  }

  /**
   * Completes the handshake with the member's response.
   *
   * @param nowMs The current time on the monotonic clock.
   * @returns The new session, or null if the response does not come from a member of this cluster.
   */
  finish(responseBody: Uint8Array, nowMs: number): ClientSession | null {
    if (responseBody.length !== SESSION_ID_BYTES + MESSAGE_2_BYTES) return null;

    const message2 = responseBody.subarray(SESSION_ID_BYTES);
    const result = this.#initiator.finish(message2);
    if (result === null) return null;

    return new ClientSession({
      sessionId: responseBody.slice(0, SESSION_ID_BYTES),
      keys: result.keys,
      message3: result.message3,
      psk: this.#psk,
      startedAtMs: nowMs,
    });
  }
}

export function areBytesEqual(first: Uint8Array, second: Uint8Array): boolean {
  return Buffer.compare(first, second) === 0;
}
