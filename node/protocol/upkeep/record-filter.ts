/** Handles incoming records. Each is merged, or refused for now and remembered, so that it is not requested again. */
import { sometimes } from '../assertions.ts';
import type { LungName } from '../events.ts';
import type { NodeId } from '../ids.ts';
import { contenders } from '../state/key-view.ts';
import type { SignedRecord, VerifiedRecord } from '../state/record.ts';
import { isInPlace } from '../state/reserved.ts';
import type { Replica } from '../state/replica.ts';
import type { Step } from '../step.ts';
import type { SiblingLimiter } from './sibling-limiter.ts';
import { AUTHORS_MAX, REFUSED_RETRY_MS } from './options.ts';
import type { Refusals } from './refusals.ts';

export interface Merged {
  /** records that have just become live here */
  readonly fresh: readonly SignedRecord[];
  /** how many were refused for now */
  readonly refused: number;
  /** positions of those that had been replaced here before, ascending */
  readonly covered: readonly number[];
}

/** What other modules know, or must be told. */
export interface RecordFilterModules {
  /** this member was heard lately */
  readonly isMet: (id: NodeId) => boolean;
  /** this member sent a deleted value, so it needs a tombstone that was already collected here */
  readonly lacksTombstone: (id: NodeId) => void;
}

/** Merges the records that members send, and remembers those that it refuses. */
export class RecordFilter {
  readonly #step: Step;
  readonly #replica: Replica;
  readonly #refusals: Refusals;
  readonly siblingLimiter: SiblingLimiter;
  readonly #modules: RecordFilterModules;
  /** since when there have been both tombstones and refused records; ms, monotonic */
  #blockedSince: number | null = null;

  constructor(
    step: Step,
    replica: Replica,
    refusals: Refusals,
    siblingLimiter: SiblingLimiter,
    modules: RecordFilterModules,
  ) {
    this.#modules = modules;
    this.#step = step;
    this.siblingLimiter = siblingLimiter;
    this.#replica = replica;
    this.#refusals = refusals;
  }

  merge(records: readonly VerifiedRecord[], from: NodeId, lung: LungName): Merged {
    const fresh: SignedRecord[] = [];
    const covered: number[] = [];
    let refused = 0;
    // mutation point: admit-each
    for (const [position, record] of records.entries()) {
      if (!isInPlace(record)) {
        refused += 1;
        if (this.#refusals.addOutOfPlace(record)) this.#report(from, lung, 'reserved_key');
        continue;
      }
      const outcome = this.#isOneTooMany(record.dot.author)
        ? 'full'
        : this.#replica.merge(record, this.#step.wallMs);
      sometimes(outcome === 'ahead', 'a record from the future is refused');
      sometimes(outcome === 'full', 'a record is refused for lack of room');
      sometimes(outcome === 'crowded', 'a record is refused because its key has too many siblings');
      switch (outcome) {
        case 'fresh':
          fresh.push(record);
          this.#trackSiblings(record.key);
          break;
        case 'ahead':
          refused += 1;
          if (this.#refusals.add(record)) this.#report(from, lung, 'stamp_too_far_ahead');
          break;
        case 'full':
        case 'crowded':
          refused += 1;
          // The key may have been crowded since before the start.
          if (outcome === 'crowded')
            this.siblingLimiter.track(record.key, this.#replica.live(record.key, 'stub').length);
          if (this.#refusals.addNoSpace(record))
            this.#report(from, lung, outcome === 'full' ? 'state_full' : 'too_many_siblings');
          break;
        case 'covered':
          covered.push(position);
          break;
        case 'known':
          break;
      }
    }
    const revived = this.#replica.evidence.drainRevived();
    if (revived.length > 0) this.#modules.lacksTombstone(from);
    fresh.push(...revived);
    return { fresh, refused, covered };
  }

  /** @returns whether records that were refused may be taken now */
  mayAcceptMore(): boolean {
    const hasSpaceAgain = this.#refusals.lacksSpace && this.#replica.quotas.hasHeadroom();
    if (hasSpaceAgain) this.#refusals.forgetNoSpace();
    const untilMs = this.#tryRetry() ? Number.MAX_SAFE_INTEGER : this.#step.wallMs;
    return this.#refusals.expire(untilMs) || hasSpaceAgain;
  }

  /** A refusal holds back the collection of tombstones. Only a new request shows whether its record still exists. */
  #tryRetry(): boolean {
    const { now } = this.#step;
    const isBlocked = this.#replica.tombstoneCount > 0 && this.#refusals.dots.size > 0;
    const since = this.#blockedSince ?? now;
    const isDue = isBlocked && now - since >= REFUSED_RETRY_MS;
    this.#blockedSince = isBlocked && !isDue ? since : null;
    return isDue;
  }

  /** Emits what was found in this step: authors that signed a sequence twice, and crowded keys. */
  emitIncidents(): void {
    for (const incident of this.#replica.drainIncidents()) this.#step.emit(incident);
  }

  /** An author is remembered forever, so the number of authors that this node never met is limited. */
  #isOneTooMany(author: NodeId): boolean {
    const { vector } = this.#replica;
    return vector.authorCount >= AUTHORS_MAX && vector.last(author) === 0 && !this.#modules.isMet(author);
  }

  /** A conflict is reported up to four records, and then each time their number doubles. */
  #trackSiblings(key: string): void {
    const live = this.#replica.live(key, 'stub');
    if (live.length < 2) return;
    const count = contenders(live).length;
    if (count >= 2 && (count <= 4 || Number.isInteger(Math.log2(count))))
      this.#step.emit({ type: 'conflict', key, siblings: count - 1 });
    this.siblingLimiter.track(key, live.length);
  }

  #report(peer: NodeId, lung: LungName, reason: string): void {
    this.#step.emit({ type: 'refused', peer, lung, what: 'record', reason });
  }
}
