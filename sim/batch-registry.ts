/**
 * Simulates the duplicate filter of gossip, so that each simulated host receives a batch of records only once.
 *
 * In a real cluster, every node remembers which messages it has seen. To save memory, the simulator instead keeps one
 * shared object for each batch, which records the hosts that have seen it.
 *
 * libp2p's gossipsub identifies a message by its hash. Likewise, two batches with the same content are the same message
 * here, no matter which host publishes them.
 */
import { encodeBatch, type AwaitedBatch } from '../node/protocol/gossip/batch.ts';
import type { SignedRecord } from '../node/protocol/state/record.ts';
import type { Machine } from './machine.ts';
import type { BatchSpread } from './traffic.ts';
import type { World } from './world.ts';

/** One gossip message, which all hosts share. */
export interface Batch {
  readonly records: readonly SignedRecord[];
  /**
   * Set if a host waits for acknowledgements of this batch. `by` is that host, and `number` identifies the batch there.
   */
  readonly awaited: AwaitedBatch | null;
  /** The encoded message. */
  readonly bytes: Uint8Array;
  /** Statistics on how the batch has spread through the cluster. */
  readonly spread: BatchSpread;
  readonly publishedAt: number;
  /**
   * A host's incarnation is a number that changes with every restart. For each host, this array holds the incarnation
   * in which it saw the batch, or 0 if it never did. A restarted host has thus forgotten the batch, like a real node.
   */
  readonly seenInIncarnation: Uint16Array;
}

/** How long the duplicate filter remembers a batch. Two minutes is the value of gossipsub's option `seenTTL`. */
const RETENTION_MS = 120_000;
/** Expired batches are removed each time that this many new batches have been created. */
const BATCHES_PER_CLEANUP = 1_000;

/** Keeps one shared `Batch` for each distinct gossip message. */
export class BatchRegistry {
  readonly #world: World;
  readonly #hostCount: number;
  readonly #batchesByMessageId = new Map<string, Batch>();
  #batchesUntilCleanup = BATCHES_PER_CLEANUP;

  constructor(world: World, hostCount: number) {
    this.#world = world;
    this.#hostCount = hostCount;
  }

  /** Returns the batch with this content, and creates the batch if it has not been published recently. */
  getOrCreate(records: readonly SignedRecord[], awaited: AwaitedBatch | null): Batch {
    const messageId = computeMessageId(records, awaited);
    const existingBatch = this.#batchesByMessageId.get(messageId);
    if (existingBatch !== undefined) return existingBatch;

    const { now, traffic, rng } = this.#world;
    const batch: Batch = {
      records,
      awaited,
      bytes: encodeBatch(records, awaited),
      spread: traffic.registerBatch(now, rng),
      publishedAt: now,
      seenInIncarnation: new Uint16Array(this.#hostCount),
    };
    this.#batchesByMessageId.set(messageId, batch);

    this.#batchesUntilCleanup -= 1;
    if (this.#batchesUntilCleanup <= 0) this.#removeExpiredBatches();
    return batch;
  }

  #removeExpiredBatches(): void {
    this.#batchesUntilCleanup = BATCHES_PER_CLEANUP;

    // The map is in order of publication, so the loop can stop at the first batch that has not expired.
    for (const [messageId, { publishedAt }] of this.#batchesByMessageId) {
      if (this.#world.now - publishedAt < RETENTION_MS) return;
      this.#batchesByMessageId.delete(messageId);
    }
  }
}

/** Returns whether the machine (a simulated host) has seen the batch since its last start. */
export function hasSeen(batch: Batch, machine: Machine): boolean {
  return batch.seenInIncarnation[machine.number] === machine.incarnation;
}

/**
 * Records that the machine has seen the batch.
 *
 * @returns true if the batch is new to the machine, or false if it is a duplicate
 */
export function markSeen(batch: Batch, machine: Machine): boolean {
  if (hasSeen(batch, machine)) return false;
  batch.seenInIncarnation[machine.number] = machine.incarnation;
  return true;
}

/** Returns a text that is equal for two batches exactly if their encoded messages are equal. */
function computeMessageId(records: readonly SignedRecord[], awaited: AwaitedBatch | null): string {
  // For a single record, the id is used directly, which avoids creating an array.
  const recordIds = records.length === 1 ? (records[0]?.id ?? '') : records.map(({ id }) => id).join(' ');
  return awaited === null ? recordIds : `${awaited.by} ${awaited.number} ${recordIds}`;
}
