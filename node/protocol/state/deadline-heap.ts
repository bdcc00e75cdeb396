/**
 * Orders the records that have an expiry time, so that upkeep/expiries.ts can delete them when they are due. The heap
 * tracks the position of each record, so a record that is overwritten can be removed at once. A key that is renewed
 * again and again therefore has only one entry.
 */
import { always } from '../assertions.ts';
import type { RecordId } from '../ids.ts';

/**
 * The expiry time of one record. It leaves out the record's key, so that every deadline takes the same amount of
 * memory. The node's memory quota relies on that.
 */
export interface Deadline {
  readonly id: RecordId;
  /** The expiry time in ms since the epoch. */
  readonly expiresAtMs: number;
  /** The time at which the record became live on this node. It is absent for the records loaded at the start. */
  readonly arrival?: ClockReading | undefined;
}

/** One moment on two clocks. Many deadlines share one reading. */
export interface ClockReading {
  /** The time in ms since the epoch. */
  readonly wallMs: number;
  readonly monotonicMs: number;
}

/**
 * A binary min-heap of expiry times that supports removal by record id. The earliest deadline is at index 0, and the
 * children of index i are at 2i + 1 and 2i + 2.
 */
export class DeadlineHeap<T extends Deadline = Deadline> {
  readonly #heap: T[] = [];
  readonly #indexById = new Map<RecordId, number>();

  get count(): number {
    return this.#heap.length;
  }

  has(id: RecordId): boolean {
    return this.#indexById.has(id);
  }

  find(id: RecordId): T | undefined {
    return this.#heap[this.#indexById.get(id) ?? -1];
  }

  /** Yields the deadlines in no particular order. The iteration must not be continued after the heap has changed. */
  [Symbol.iterator](): IterableIterator<T> {
    return this.#heap.values();
  }

  /** Adds a deadline, unless the heap already has one for that record. */
  add(deadline: T): void {
    if (!this.#indexById.has(deadline.id)) this.#sift(deadline, this.#heap.length);
  }

  /** Removes the record's deadline, if the heap has one. */
  remove(id: RecordId): void {
    const index = this.#indexById.get(id);
    if (index === undefined) return;
    this.#indexById.delete(id);

    // The last entry of the heap fills the gap, unless it is the entry that is being removed.
    const lastDeadline = this.#heap.pop();
    if (lastDeadline !== undefined && lastDeadline.id !== id) this.#sift(lastDeadline, index);
  }

  /** Removes and returns the earliest deadline. Returns null if there is no deadline at or before `untilMs`. */
  popEarliestDue(untilMs: number): T | null {
    if (this.#getExpiryMs(0) > untilMs) return null;
    return this.#removeAt(0);
  }

  /**
   * Removes and returns a random deadline at or before `untilMs`, or returns null if there is none.
   *
   * @param random Returns a number that is at least 0 and less than 1. It is called O(log n) times on average.
   */
  popRandomDue(untilMs: number, random: () => number): T | null {
    if (this.#getExpiryMs(0) > untilMs) return null;

    // Each attempt picks an index below the previous one. The loop ends at the latest at index 0, which is due.
    let index = this.#heap.length;
    do {
      index = Math.floor(random() * index);
    } while (this.#getExpiryMs(index) > untilMs);
    return this.#removeAt(index);
  }

  #removeAt(index: number): T | null {
    const deadline = this.#heap[index] ?? null;
    if (deadline !== null) this.remove(deadline.id);
    // `always` asserts an invariant, and throws if it is violated.
    always(this.#heap.length === this.#indexById.size, 'the heap of deadlines has each record once');
    return deadline;
  }

  /**
   * Puts the deadline into the heap. The free place at `freeIndex` moves up or down until the deadline fits there. Each
   * entry that it passes moves into the previous free place.
   */
  #sift(deadline: T, freeIndex: number): void {
    let index = freeIndex;
    for (;;) {
      const parentIndex = (index - 1) >> 1;
      const mustMoveUp = index > 0 && this.#getExpiryMs(parentIndex) > deadline.expiresAtMs;
      const nextIndex = mustMoveUp ? parentIndex : this.#getEarlierChildIndex(index);

      const nextDeadline = this.#heap[nextIndex];
      if (nextDeadline === undefined) break;
      if (!mustMoveUp && nextDeadline.expiresAtMs >= deadline.expiresAtMs) break;

      this.#setAt(index, nextDeadline);
      index = nextIndex;
    }
    this.#setAt(index, deadline);
  }

  /** Returns the index of the child that expires first. For a leaf, the index is beyond the end of the heap. */
  #getEarlierChildIndex(parentIndex: number): number {
    const leftIndex = 2 * parentIndex + 1;
    const rightIndex = leftIndex + 1;
    return this.#getExpiryMs(rightIndex) < this.#getExpiryMs(leftIndex) ? rightIndex : leftIndex;
  }

  /** Returns Infinity for an index beyond the end of the heap. */
  #getExpiryMs(index: number): number {
    return this.#heap[index]?.expiresAtMs ?? Infinity;
  }

  #setAt(index: number, deadline: T): void {
    this.#heap[index] = deadline;
    this.#indexById.set(deadline.id, index);
  }
}
