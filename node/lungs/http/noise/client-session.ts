/**
 * The client's side of a session with one member. The handshake takes one round trip; its last message travels with the
 * first request.
 *
 *   handshake   1 ‖ message 1                                   →  id ‖ message 2
 *   request     2 ‖ id ‖ u32 number ‖ message 3 ‖ request       →  answer     until the first answer has come
 *               3 ‖ id ‖ u32 number ‖ request                   →  answer
 */
import type { NodeId } from '../../../protocol/ids.ts';
import {
  initiate,
  MESSAGE_2_BYTES,
  type Credentials,
  type Initiator,
  type SessionKeys,
} from './handshake.ts';
import { decryptMessage, encryptMessage, type Message } from './message.ts';

/** The first byte of a request's body. */
export const KIND = { handshake: 1, first: 2, request: 3 } as const;
export const ID_BYTES = 16;
export const NUMBER_BYTES = 4;

/**
 * Age at which a session is replaced, ms. A guess: whoever steals the keys of a process can read at most what it sent
 * since then, and a handshake is cheap.
 */
export const SESSION_MS = 600_000;
/** The server remembers a number plus one in 32 bits. */
const NUMBER_MAX = 2 ** 32 - 2;

/** The body of one HTTP request, and the means to read its answer. */
export interface EncryptedRequest {
  readonly bytes: Uint8Array;
  /** @returns null when this is not the answer to this request */
  readonly decrypt: (answer: Uint8Array) => Message | null;
}

interface SessionFacts {
  readonly id: Uint8Array;
  readonly keys: SessionKeys;
  readonly message3: Uint8Array;
  /** of the handshake */
  readonly psk: Uint8Array;
  /** monotonic ms */
  readonly startedAt: number;
}

/** Numbers and encrypts the requests to one member. `SessionStart` makes it. */
export class ClientSession {
  readonly #id: Uint8Array;
  readonly #keys: SessionKeys;
  readonly #psk: Uint8Array;
  readonly #startedAt: number;
  /** null once the member has answered, which proves that it finished the handshake */
  #message3: Uint8Array | null;
  #next = 0;

  constructor({ id, keys, message3, psk, startedAt }: SessionFacts) {
    this.#id = id;
    this.#keys = keys;
    this.#message3 = message3;
    this.#psk = psk;
    this.#startedAt = startedAt;
  }

  get peer(): NodeId {
    return this.#keys.peer;
  }

  /**
   * @param psk derived from the current cluster key. A session opened under another key is stale
   * @param now monotonic ms
   */
  isFresh(psk: Uint8Array, now: number): boolean {
    return now - this.#startedAt < SESSION_MS && this.#next <= NUMBER_MAX && isSame(psk, this.#psk);
  }

  encrypt(message: Message): EncryptedRequest {
    const { requestKey, responseKey } = this.#keys;
    const number = this.#next;
    this.#next += 1;
    const numberBytes = Buffer.alloc(NUMBER_BYTES);
    numberBytes.writeUInt32BE(number);
    const prefix =
      this.#message3 === null
        ? [Uint8Array.of(KIND.request), this.#id, numberBytes]
        : [Uint8Array.of(KIND.first), this.#id, numberBytes, this.#message3];
    return {
      bytes: Buffer.concat([...prefix, encryptMessage(requestKey, number, message)]),
      decrypt: (answer) => {
        const decrypted = decryptMessage(responseKey, number, answer);
        if (decrypted !== null) this.#message3 = null;
        return decrypted;
      },
    };
  }
}

/** A session that is being opened. Post `bytes`, and pass the answer's body to `end`. */
export class SessionStart {
  readonly bytes: Uint8Array;
  readonly #initiator: Initiator;
  readonly #psk: Uint8Array;

  /** @param psk 32 bytes */
  constructor(credentials: Credentials, psk: Uint8Array) {
    this.#psk = psk;
    this.#initiator = initiate(credentials, psk);
    this.bytes = Buffer.concat([Uint8Array.of(KIND.handshake), this.#initiator.message1]);
  }

  /**
   * @param now monotonic ms
   * @returns null when the answer does not come from a member of this cluster
   */
  end(answer: Uint8Array, now: number): ClientSession | null {
    if (answer.length !== ID_BYTES + MESSAGE_2_BYTES) return null;
    const finished = this.#initiator.finish(answer.subarray(ID_BYTES));
    const id = answer.slice(0, ID_BYTES);
    return finished && new ClientSession({ id, ...finished, psk: this.#psk, startedAt: now });
  }
}

export function isSame(one: Uint8Array, other: Uint8Array): boolean {
  return Buffer.compare(one, other) === 0;
}
