/**
 * The asking side of a session with one member. The handshake takes one round trip; its last message travels with the
 * first request.
 *
 *   hello     1 ‖ hello                                   →  id ‖ welcome
 *   request   2 ‖ id ‖ u32 number ‖ thanks ‖ message      →  message     until the first answer has come
 *             3 ‖ id ‖ u32 number ‖ message               →  message
 */
import type { NodeId } from '../../../protocol/ids.ts';
import { Introduction, WELCOME_BYTES, type Acquaintance, type Credentials } from './introduction.ts';
import { open, seal, type Message } from './message.ts';

export const KIND = { hello: 1, first: 2, request: 3 } as const;
export const ID_BYTES = 16;
export const NUMBER_BYTES = 4;

/**
 * Age at which a session is replaced, ms. A guess: whoever steals the keys of a process can read at most what it sent
 * since then, and a handshake costs each side half a millisecond.
 */
export const SESSION_MS = 600_000;
/** The answering side remembers a number plus one in 32 bits. */
const NUMBER_MAX = 2 ** 32 - 2;

export interface SealedRequest {
  readonly bytes: Uint8Array;
  /** @returns null when this is not the answer to this request */
  readonly open: (answer: Uint8Array) => Message | null;
}

interface SessionFacts {
  readonly id: Uint8Array;
  readonly member: Acquaintance;
  /** the last message of the handshake */
  readonly thanks: Uint8Array;
  /** of the handshake */
  readonly psk: Uint8Array;
  /** monotonic ms */
  readonly startedAt: number;
}

export class Session {
  readonly #id: Uint8Array;
  readonly #member: Acquaintance;
  readonly #psk: Uint8Array;
  readonly #startedAt: number;
  /** null once the member has answered, which proves that it finished the handshake */
  #thanks: Uint8Array | null;
  #next = 0;

  constructor({ id, member, thanks, psk, startedAt }: SessionFacts) {
    this.#id = id;
    this.#member = member;
    this.#thanks = thanks;
    this.#psk = psk;
    this.#startedAt = startedAt;
  }

  get peer(): NodeId {
    return this.#member.peer;
  }

  /**
   * @param psk derived from the current cluster key. A session opened under another key is stale
   * @param now monotonic ms
   */
  isFresh(psk: Uint8Array, now: number): boolean {
    return now - this.#startedAt < SESSION_MS && this.#next <= NUMBER_MAX && isSame(psk, this.#psk);
  }

  seal(message: Message): SealedRequest {
    const { ofInitiator, ofResponder } = this.#member;
    const number = this.#next;
    this.#next += 1;
    const place = Buffer.alloc(NUMBER_BYTES);
    place.writeUInt32BE(number);
    const kind = this.#thanks === null ? KIND.request : KIND.first;
    const parts = [Uint8Array.of(kind), this.#id, place, ...(this.#thanks === null ? [] : [this.#thanks])];
    return {
      bytes: Buffer.concat([...parts, seal(ofInitiator, number, message)]),
      open: (answer) => {
        const opened = open(ofResponder, number, answer);
        if (opened !== null) this.#thanks = null;
        return opened;
      },
    };
  }
}

/** A session that is being opened. */
export class SessionStart {
  readonly bytes: Uint8Array;
  readonly #introduction: Introduction;
  readonly #psk: Uint8Array;

  /** @param psk 32 bytes */
  constructor(credentials: Credentials, psk: Uint8Array) {
    this.#psk = psk;
    this.#introduction = new Introduction(credentials, psk);
    this.bytes = Buffer.concat([Uint8Array.of(KIND.hello), this.#introduction.hello]);
  }

  /**
   * @param now monotonic ms
   * @returns null when the answer does not come from a member of this cluster
   */
  end(answer: Uint8Array, now: number): Session | null {
    if (answer.length !== ID_BYTES + WELCOME_BYTES) return null;
    const ended = this.#introduction.end(answer.subarray(ID_BYTES));
    return ended && new Session({ id: answer.slice(0, ID_BYTES), ...ended, psk: this.#psk, startedAt: now });
  }
}

export function isSame(one: Uint8Array, other: Uint8Array): boolean {
  return Buffer.compare(one, other) === 0;
}
