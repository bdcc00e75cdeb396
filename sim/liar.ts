/**
 * A member that lies. It holds a valid identity and takes part in everything, but its messages may be false. It cannot
 * sign in the name of others. The same liar runs on simulated nodes (host.ts) and on real ones (chaos/liars).
 */
import type { Beacon, Effect } from '../node/protocol/border.ts';
import type { BatchAcknowledgement } from '../node/protocol/gossip/batch.ts';
import type { Digest, NodeId } from '../node/protocol/ids.ts';
import type { VerifiedRecord } from '../node/protocol/state/record.ts';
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
  readonly answer?: (truth: Answer, question: SyncRequest) => Answer;
  /** falsifies the acknowledgement of a gossiped batch */
  readonly acknowledgement?: (truth: BatchAcknowledgement) => BatchAcknowledgement;
  /**
   * Genuine records to spread by gossip, on each call.
   *
   * @param known all live records on its node
   */
  readonly records?: (known: Iterable<VerifiedRecord>) => readonly VerifiedRecord[];
}

export type Answer = Exclude<SyncReply, { readonly type: 'refused' }>;

const QUESTIONS_KEPT = 1_000;

export class Liar {
  readonly #lies: Lies;
  readonly #questions = new Map<number, SyncRequest>();

  constructor(lies: Lies) {
    this.#lies = lies;
  }

  /** Remembers a request, so that the reply to it can be falsified later. */
  asked(exchange: number, message: SyncRequest): void {
    this.#questions.set(exchange, message);
    const [oldest] = this.#questions.keys();
    if (oldest !== undefined && this.#questions.size > QUESTIONS_KEPT) this.#questions.delete(oldest);
  }

  /** Returns the effect to perform in place of the true one. */
  told(truth: Effect): Effect {
    if (truth.type === 'beat') return { ...truth, beacon: this.beacon(truth.beacon, truth.peer) };
    if (truth.type === 'ask')
      return { ...truth, message: this.#lies.question?.(truth.message) ?? truth.message };
    if (truth.type === 'answer') return { ...truth, message: this.#answer(truth) };
    if (truth.type === 'acknowledge') return { ...truth, ...this.#lies.acknowledgement?.(truth) };
    return truth;
  }

  /** @param to who hears it; null: anybody */
  beacon(truth: Beacon, to: NodeId | null): Beacon {
    return this.#lies.beacon?.(truth, to) ?? truth;
  }

  records(known: Iterable<VerifiedRecord>): readonly VerifiedRecord[] {
    return this.#lies.records?.(known) ?? [];
  }

  #answer({ exchange, message }: Effect & { readonly type: 'answer' }): SyncReply {
    const question = this.#questions.get(exchange);
    this.#questions.delete(exchange);
    if (message.type === 'refused' || question === undefined) return message;
    return this.#lies.answer?.(message, question) ?? message;
  }
}
