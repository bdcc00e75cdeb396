/**
 * Records the traffic of a simulated world (world.ts). It counts the messages of each kind and their real encoded size,
 * and tracks how far each batch of gossip spreads. The simulated transports report to it, and the statistics of a run
 * and the scale benchmarks read it.
 */
import type { LungName } from '../node/protocol/events.ts';
import { pickIntegerBelow, type Rng } from './rng.ts';

/**
 * The kinds of message. These names also appear in the simulator's output.
 * - `beat` is a heartbeat over P2P.
 * - `batch` is a batch of new records that is sent by gossip.
 * - `ack` is a message with acknowledgements of a batch.
 * - `ask` is a request by which two nodes compare or transfer records, and `answer` is its response.
 * - `poll` is a periodic HTTP request, together with its response.
 */
export type MessageKind = 'beat' | 'batch' | 'ack' | 'ask' | 'answer' | 'poll';

export interface MessageTotals {
  messages: number;
  bytes: number;
}

/** Describes how one batch of new records has spread by gossip. */
export interface BatchSpread {
  /** The virtual time at which the batch was published. */
  readonly publishedAt: number;
  /** The number of hosts that have received the batch, not counting its publisher. */
  reachedHostCount: number;
  /** How many times the batch was sent over a link, including duplicates. */
  transmissionCount: number;
  /** The largest number of links that the batch has crossed to reach a host for the first time. */
  maxHops: number;
  /** The latest virtual time at which the batch has reached a new host. */
  lastDeliveryAt: number;
}

/** Observes one message. `from` and `to` are host numbers. `lung` is the transport that carried it, P2P or HTTP. */
type MessageObserver = (kind: MessageKind, bytes: number, from: number, to: number, lung: LungName) => void;

/** A random sample of 10,000 batches gives the 99th percentile of a long run within a few percent. */
const MAX_SAMPLED_BATCHES = 10_000;

export class Traffic {
  readonly counts: Readonly<Record<MessageKind, MessageTotals>> = {
    beat: { messages: 0, bytes: 0 },
    batch: { messages: 0, bytes: 0 },
    ack: { messages: 0, bytes: 0 },
    ask: { messages: 0, bytes: 0 },
    answer: { messages: 0, bytes: 0 },
    poll: { messages: 0, bytes: 0 },
  };
  /** The spread of every batch, or a random sample if there are more than `MAX_SAMPLED_BATCHES` batches. */
  readonly spreads: BatchSpread[] = [];
  /** The number of published batches, including those that are not in the sample. */
  batchCount = 0;
  /** If this is set, it is called for each message that `recordMessage` records. */
  onMessage: MessageObserver | null = null;

  /** Adds a message to the totals, and reports it to `onMessage`. */
  recordMessage(kind: MessageKind, bytes: number, from: number, to: number, lung: LungName = 'p2p'): void {
    this.addToTotals(kind, bytes);
    this.onMessage?.(kind, bytes, from, to, lung);
  }

  /**
   * Adds a message to the totals without reporting it to `onMessage`. The simulator uses this when a host forwards a
   * batch, because a real node would not always send that copy.
   */
  addToTotals(kind: MessageKind, bytes: number): void {
    const totals = this.counts[kind];
    totals.messages += 1;
    totals.bytes += bytes;
  }

  /** Registers a newly published batch, and returns the object that the caller updates while the batch spreads. */
  registerBatch(publishedAt: number, rng: Rng): BatchSpread {
    const spread: BatchSpread = {
      publishedAt,
      reachedHostCount: 0,
      transmissionCount: 0,
      maxHops: 0,
      lastDeliveryAt: publishedAt,
    };
    this.batchCount += 1;

    // This is reservoir sampling, which gives every batch the same chance of being in the sample.
    if (this.spreads.length < MAX_SAMPLED_BATCHES) {
      this.spreads.push(spread);
    } else {
      const replacedIndex = pickIntegerBelow(rng, this.batchCount);
      if (replacedIndex < MAX_SAMPLED_BATCHES) this.spreads[replacedIndex] = spread;
    }
    return spread;
  }
}
