/**
 * A member that lies. It holds a valid identity and takes part in everything, but its messages may be false. It cannot
 * sign in the name of others. The same liar runs on simulated nodes (host.ts) and on real ones
 * (gate/byzantine).
 */
import type { Beacon, Effect, Input } from '../node/protocol/inputs-effects.ts';
import type { BatchAcknowledgement } from '../node/protocol/gossip/batch.ts';
import type { Digest, NodeId } from '../node/protocol/ids.ts';
import type { SignedRecord, VerifiedRecord } from '../node/protocol/state/record.ts';
import type { SyncReply, SyncRequest } from '../node/protocol/sync/messages.ts';
import type { Rng } from './rng.ts';

/** What a liar knows and can do. */
export interface LiarModules {
  readonly self: NodeId;
  readonly sign: (bytes: Uint8Array) => Uint8Array;
  readonly rng: Rng;
  /** all members, each with its root and the last sequence that it used */
  readonly members: () => readonly { readonly id: NodeId; readonly root: Digest; readonly seen: number }[];
  /** its own clock, ms since the epoch */
  readonly wallMs: () => number;
  /** key prefix of its own records */
  readonly keys: string;
}

/** Functions that falsify messages. If one is missing, the liar sends that kind of message unchanged. */
export interface Lies {
  /** @param to who hears it; null: anybody */
  readonly beacon?: (truth: Beacon, to: NodeId | null) => Beacon;
  readonly question?: (truth: SyncRequest) => SyncRequest;
  readonly answer?: (truth: Answer, question: SyncRequest, to: NodeId) => Answer;
  /** falsifies the acknowledgement of a gossiped batch */
  readonly acknowledgement?: (truth: BatchAcknowledgement) => BatchAcknowledgement;
  /** whether it leaves this record out of its gossip, questions and answers; the other lies apply afterwards */
  readonly hides?: (record: SignedRecord) => boolean;
  /**
   * Records to spread by gossip, on each call. They may be forged.
   *
   * @param known all live records on its node
   */
  readonly records?: (known: Iterable<VerifiedRecord>) => readonly SignedRecord[];
}

export type Answer = Exclude<SyncReply, { readonly type: 'refused' }>;

type Asked = Input & { readonly type: 'request-received' };

const QUESTIONS_KEPT = 1_000;

/** Rewrites a member's outgoing messages with a set of lies. */
export class Liar {
  readonly #lies: Lies;
  readonly #questions = new Map<number, Asked>();

  constructor(lies: Lies) {
    this.#lies = lies;
  }

  /** Remembers a request, so that the reply to it can be falsified later. */
  asked(question: Asked): void {
    this.#questions.set(question.exchange, question);
    const [oldest] = this.#questions.keys();
    if (oldest !== undefined && this.#questions.size > QUESTIONS_KEPT) this.#questions.delete(oldest);
  }

  /** Returns the effect to perform in place of the true one. */
  told(truth: Effect): Effect {
    if (truth.type === 'beat') return { ...truth, beacon: this.beacon(truth.beacon, truth.peer) };
    if (truth.type === 'publish') return this.#shown(truth);
    if (truth.type === 'send-request') {
      const message = this.#shown(truth.message);
      return { ...truth, message: this.#lies.question?.(message) ?? message };
    }
    if (truth.type === 'send-response') return { ...truth, message: this.#answer(truth) };
    if (truth.type === 'acknowledge') return { ...truth, ...this.#lies.acknowledgement?.(truth) };
    return truth;
  }

  /** @param to who hears it; null: anybody */
  beacon(truth: Beacon, to: NodeId | null): Beacon {
    return this.#lies.beacon?.(truth, to) ?? truth;
  }

  records(known: Iterable<VerifiedRecord>): readonly SignedRecord[] {
    return this.#lies.records?.(known) ?? [];
  }

  #answer({ exchange, message }: Effect & { readonly type: 'send-response' }): SyncReply {
    const question = this.#questions.get(exchange);
    this.#questions.delete(exchange);
    if (message.type === 'refused' || question === undefined) return message;
    const shown = this.#shown(message);
    return this.#lies.answer?.(shown, question.message, question.peer) ?? shown;
  }

  /** The message without the records that the liar hides. */
  #shown<M extends { readonly type: string; readonly records?: readonly SignedRecord[] }>(message: M): M {
    const { hides } = this.#lies;
    if (hides === undefined || message.records === undefined) return message;
    return { ...message, records: message.records.filter((record) => !hides(record)) };
  }
}
