/**
 * The live records that expire, earliest first. A binary heap that knows where each record is, so a record that is
 * replaced leaves it at once: a key that is renewed all the time has one entry.
 */
import { always } from '../assertions.ts';
import type { RecordId } from '../ids.ts';

/** It has no key: that could take 1 KiB, and the quota counts a fixed size (`DEADLINE_BYTES`). */
export interface Deadline {
  readonly id: RecordId;
  /** ms since the epoch */
  readonly atMs: number;
}

/** A min-heap of expiry times, with removal by record id. */
export class Deadlines {
  readonly #heap: Deadline[] = [];
  readonly #places = new Map<RecordId, number>();

  get count(): number {
    return this.#heap.length;
  }

  has(id: RecordId): boolean {
    return this.#places.has(id);
  }

  add(deadline: Deadline): void {
    if (!this.#places.has(deadline.id)) this.#sift(deadline, this.#heap.length);
  }

  /** Does nothing for a record that is not here. */
  remove(id: RecordId): void {
    const place = this.#places.get(id);
    if (place === undefined) return;
    this.#places.delete(id);
    const last = this.#heap.pop();
    if (last !== undefined && last.id !== id) this.#sift(last, place);
  }

  /** Removes and returns the earliest one, if it is not later than `untilMs`. */
  popDue(untilMs: number): Deadline | null {
    return this.#atMs(0) > untilMs ? null : this.#removeAt(0);
  }

  /** Like `popDue`, but any of those that are due, in O(log n) draws. @param rng from 0 to below 1 */
  popAnyDue(untilMs: number, rng: () => number): Deadline | null {
    if (this.#atMs(0) > untilMs) return null;
    let place = this.#heap.length;
    do place = Math.floor(rng() * place);
    while (this.#atMs(place) > untilMs);
    return this.#removeAt(place);
  }

  #removeAt(place: number): Deadline | null {
    const deadline = this.#heap[place] ?? null;
    if (deadline !== null) this.remove(deadline.id);
    always(this.#heap.length === this.#places.size, 'the heap of deadlines has each record once');
    return deadline;
  }

  /** Fills the free place, and moves the deadline up or down to where it belongs. */
  #sift(deadline: Deadline, free: number): void {
    let place = free;
    for (;;) {
      const parent = (place - 1) >> 1;
      const left = 2 * place + 1;
      const child = this.#atMs(left + 1) < this.#atMs(left) ? left + 1 : left;
      const rises = place > 0 && this.#atMs(parent) > deadline.atMs;
      const next = rises ? parent : child;
      const other = this.#heap[next];
      if (other === undefined || (!rises && other.atMs >= deadline.atMs)) return this.#set(place, deadline);
      this.#set(place, other);
      place = next;
    }
  }

  #atMs(place: number): number {
    return this.#heap[place]?.atMs ?? Infinity;
  }

  #set(place: number, deadline: Deadline): void {
    this.#heap[place] = deadline;
    this.#places.set(deadline.id, place);
  }
}
