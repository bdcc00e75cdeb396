/**
 * Forwards acknowledgements in a large cluster (ADR 67). An acknowledgement is a member's signed statement that a
 * gossiped batch of records is on its disk. gossip.ts uses this class.
 *
 * In a large cluster, most members have no link to the author of a batch. Their acknowledgements therefore travel back
 * along the path by which the batch came. Each member on that path collects acknowledgements for a short time, and
 * forwards them in one message.
 *
 * Every acknowledgement keeps the signature of its member, and only the author verifies that signature. A member on the
 * path can drop or corrupt an acknowledgement. The author then sends a direct request to the signer.
 */
import type { NodeId } from '../ids.ts';
import { MAX_RELAYED_ACKS, type AwaitedBatch, type RelayedAcks, type MemberSignature } from './batch.ts';
import { MAX_RETURN_PATHS } from './options.ts';

/** Acknowledgements that are ready to be forwarded in one message. */
export interface OutgoingRelayMessage extends RelayedAcks {
  /** The member from which this node received the batch. */
  readonly previousHop: NodeId;
}

/**
 * The state of the forwarding for one batch. The inherited fields `by` (the author) and `number` identify the batch.
 */
interface ReturnPath extends AwaitedBatch {
  /** The member from which this node received the batch, or null while this node is still verifying the batch. */
  previousHop: NodeId | null;
  readonly queuedAcks: MemberSignature[];
  /** The number of acknowledgements that were accepted from each sender. */
  readonly acceptedCountBySender: Map<NodeId, number>;
}

/** The maximum number of acknowledgements that are queued for a batch while its previous hop is still unknown. */
const MAX_EARLY_ACKS = MAX_RELAYED_ACKS;

/** Collects acknowledgements for forwarding. Points in time are in ms on the monotonic clock. */
export class AckRelay {
  /** The paths by author and batch number, starting with the oldest. */
  readonly #returnPaths = new Map<string, ReturnPath>();
  /** The paths that have queued acknowledgements and a known previous hop. */
  readonly #readyPaths = new Set<ReturnPath>();
  /** When the ready paths must be forwarded, or Infinity if no path is ready. */
  #dueAt = Infinity;
  readonly #batchingMs: number;

  /** @param batchingMs How long the first queued acknowledgement waits for further acknowledgements. */
  constructor(batchingMs: number) {
    this.#batchingMs = batchingMs;
  }

  /** Records the member from which a batch has arrived. If the batch arrives several times, the first sender counts. */
  recordBatchSender(batch: AwaitedBatch, sender: NodeId, now: number): void {
    const path = this.#getOrCreatePath(batch);
    path.previousHop ??= sender;
    this.#scheduleIfReady(path, now);
  }

  /**
   * Queues acknowledgements for forwarding. Acknowledgements beyond the limits are dropped.
   *
   * @param maxAcksPerSender The limit for each batch and sender, which should be the number of members. It stops a
   *   malicious member from sending acknowledgements around in a loop.
   */
  enqueue(sender: NodeId, message: RelayedAcks, maxAcksPerSender: number, now: number): void {
    const path = this.#getOrCreatePath(message);
    const previousCount = path.acceptedCountBySender.get(sender) ?? 0;

    const senderAllowance = maxAcksPerSender - previousCount;
    const freeQueueSlots = path.previousHop === null ? MAX_EARLY_ACKS - path.queuedAcks.length : Infinity;
    const allowedCount = Math.max(0, Math.min(senderAllowance, freeQueueSlots));
    const acceptedAcks = message.signatures.slice(0, allowedCount);

    path.acceptedCountBySender.set(sender, previousCount + acceptedAcks.length);
    path.queuedAcks.push(...acceptedAcks);
    this.#scheduleIfReady(path, now);
  }

  /** Returns the time until the queued acknowledgements must be forwarded, or Infinity if none are ready. */
  getTimeUntilDueMs(now: number): number {
    return Math.max(0, this.#dueAt - now);
  }

  /** Removes the acknowledgements that are ready, and returns them as messages. */
  drain(): readonly OutgoingRelayMessage[] {
    const messages: OutgoingRelayMessage[] = [];
    for (const path of this.#readyPaths) {
      const { previousHop, queuedAcks } = path;
      // A ready path always has a previous hop. This check only narrows the type.
      if (previousHop === null) continue;

      while (queuedAcks.length > 0) {
        const signatures = queuedAcks.splice(0, MAX_RELAYED_ACKS);
        messages.push({ by: path.by, number: path.number, previousHop, signatures });
      }
    }

    this.#readyPaths.clear();
    this.#dueAt = Infinity;
    return messages;
  }

  #scheduleIfReady(path: ReturnPath, now: number): void {
    if (path.previousHop === null || path.queuedAcks.length === 0) return;

    this.#readyPaths.add(path);
    this.#dueAt = Math.min(this.#dueAt, now + this.#batchingMs);
  }

  #getOrCreatePath({ by: author, number: batchNumber }: AwaitedBatch): ReturnPath {
    const key = `${author} ${batchNumber}`;
    const existingPath = this.#returnPaths.get(key);
    if (existingPath !== undefined) return existingPath;

    if (this.#returnPaths.size >= MAX_RETURN_PATHS) {
      const [oldestKey] = this.#returnPaths.keys();
      if (oldestKey !== undefined) this.#returnPaths.delete(oldestKey);
    }

    const path: ReturnPath = {
      by: author,
      number: batchNumber,
      previousHop: null,
      queuedAcks: [],
      acceptedCountBySender: new Map(),
    };
    this.#returnPaths.set(key, path);
    return path;
  }
}
