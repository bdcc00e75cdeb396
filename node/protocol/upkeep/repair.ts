/**
 * Requests records from other members if the local store has lost their bytes while the node was running. Readers and
 * the background scan in scrub.ts find such damage.
 *
 * The regular comparison of states between nodes (anti-entropy) would not repair these records. The node still knows
 * their ids, so its state looks the same as the state of its peers.
 */
import { sometimes } from '../assertions.ts';
import type { LungName } from '../events.ts';
import type { NodeId, RecordId } from '../ids.ts';
import type { ReadView } from '../read-view.ts';
import type { RecordBodies } from '../state/memory/record-bodies.ts';
import type { Step } from '../step.ts';
import { REPAIR_PAUSE_MS, REPAIR_BATCH_SIZE } from './options.ts';

export interface RepairDependencies {
  readonly step: Step;
  /** Tracks the large records whose bytes are kept on disk, and which of them are lost. */
  readonly bodies: Pick<RecordBodies, 'listLostIds' | 'lostCount' | 'unreachableCount'>;
  /** The background scan for damage. `advance` runs its next portion. */
  readonly scrub: { advance(): void };
  /** Sends the requests. When a request has succeeded or failed, the core calls `Repair.onRequestFinished`. */
  readonly exchanges: { requestRecords(peer: NodeId, lung: LungName, ids: readonly RecordId[]): void };
  /** Finds the lung (transport) over which a peer can be reached. */
  readonly reach: { chooseLung(id: NodeId): LungName | null };
  readonly listPeerIds: () => Iterable<NodeId>;
}

/** Fetches lost records in batches, from one peer after another. */
export class Repair {
  readonly #dependencies: RepairDependencies;
  /** The peers from which the current batch has been requested without success. */
  readonly #triedPeers = new Set<NodeId>();
  /** The number of lost records when the last request was sent. A lower number later shows that the request helped. */
  #lostCountBeforeRequest = 0;
  /**
   * Where the current batch starts in the list of lost records. No peer could supply the earlier records, and they must
   * not block the repair of the others.
   */
  #batchStartIndex = 0;
  #hasPendingRequest = false;
  /** The end of the pause after a failed batch, in milliseconds on the monotonic clock. */
  #pausedUntil = 0;

  constructor(dependencies: RepairDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * The number of lost records, and the number of records that a damaged page of the store makes unreachable. The
   * latter cannot be repaired.
   */
  get damagedValueCounts(): ReadView['damagedValues'] {
    const { lostCount, unreachableCount } = this.#dependencies.bodies;
    return { lost: lostCount, unreachable: unreachableCount };
  }

  /** Continues the search for damage, and requests lost records. */
  onTick(): void {
    this.#dependencies.scrub.advance();
    this.#requestFromNextPeer();
  }

  /** Requests the current batch from the next peer, if records are lost and no request is pending. */
  #requestFromNextPeer(): void {
    const { step, bodies, exchanges, reach, listPeerIds } = this.#dependencies;
    if (this.#hasPendingRequest || step.now < this.#pausedUntil) return;

    const { lostCount } = bodies;
    if (this.#batchStartIndex >= lostCount) this.#batchStartIndex = 0;
    if (lostCount === 0) {
      this.#triedPeers.clear();
      return;
    }

    for (const id of listPeerIds()) {
      const lung = reach.chooseLung(id);
      if (lung === null || this.#triedPeers.has(id)) continue;

      this.#triedPeers.add(id);
      this.#hasPendingRequest = true;
      // This marks a rare case for the coverage report of the tests, and has no effect on the node.
      sometimes(true, 'a damaged value is requested from a member');
      this.#lostCountBeforeRequest = lostCount;
      exchanges.requestRecords(id, lung, bodies.listLostIds(this.#batchStartIndex, REPAIR_BATCH_SIZE));
      return;
    }

    // No reachable peer has supplied this batch, so the next batch is tried after a pause.
    this.#triedPeers.clear();
    this.#batchStartIndex += REPAIR_BATCH_SIZE;
    this.#pausedUntil = step.now + REPAIR_PAUSE_MS;
  }

  /** Call this when the request has succeeded or failed, after merging any records in the response. */
  onRequestFinished(): void {
    this.#hasPendingRequest = false;

    // Repaired records leave the list, so the batch now contains other records. Every peer is worth trying again.
    const hasRepairedRecords = this.#dependencies.bodies.lostCount < this.#lostCountBeforeRequest;
    if (hasRepairedRecords) this.#triedPeers.clear();
  }
}
