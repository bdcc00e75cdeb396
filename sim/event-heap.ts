/**
 * Provides the priority queue of future events that drives the simulation (world.ts). Events are ordered by their
 * virtual time. Events with the same time keep the order in which they were scheduled, which makes a run deterministic.
 *
 * Speed matters here, because a simulation of 2000 nodes has about thirty million events. The heap therefore gives each
 * entry four children. Such a heap has half as many levels as a binary heap, and the children that `pop` compares are
 * adjacent in memory.
 */

/** An event in the queue. A cancelled event stays in the heap, without its callback, until it is due. */
export class ScheduledEvent {
  /** The virtual time at which the event is due, in ms. */
  readonly dueAt: number;
  /** The position of this event in the order of scheduling, which breaks ties between events with the same time. */
  readonly sequence: number;
  /** The function to call when the event is due, or null if the event has been cancelled. */
  callback: (() => void) | null;

  constructor(dueAt: number, sequence: number, callback: () => void) {
    this.dueAt = dueAt;
    this.sequence = sequence;
    this.callback = callback;
  }

  cancel(): void {
    this.callback = null;
  }
}

const CHILDREN_PER_ENTRY = 4;
const INITIAL_CAPACITY = 1_024;

/** A min-heap of events, ordered by virtual time. */
export class EventHeap {
  readonly #events: ScheduledEvent[] = [];
  /** The due time of the event at each index. Comparisons use this copy, because it is contiguous in memory. */
  #dueTimes = new Float64Array(INITIAL_CAPACITY);
  #nextSequence = 0;

  get size(): number {
    return this.#events.length;
  }

  /** The time at which the next event is due, or Infinity if the heap is empty. */
  get nextDueAt(): number {
    if (this.#events.length === 0) return Infinity;
    return this.#dueTimes[0] ?? Infinity;
  }

  /** Schedules a callback, and returns the event so that the caller can cancel it. */
  push(dueAt: number, callback: () => void): ScheduledEvent {
    const event = new ScheduledEvent(dueAt, this.#nextSequence, callback);
    this.#nextSequence += 1;

    this.#events.push(event);
    if (this.#events.length > this.#dueTimes.length) this.#doubleCapacity();
    this.#siftUp(event);
    return event;
  }

  /** Removes and returns the earliest event, or returns null if the heap is empty. */
  pop(): ScheduledEvent | null {
    const earliestEvent = this.#events[0];
    const lastEvent = this.#events.pop();
    if (earliestEvent === undefined || lastEvent === undefined) return null;

    if (this.#events.length > 0) this.#siftDown(lastEvent);
    return earliestEvent;
  }

  /** Moves the newly appended event towards the root for as long as it is due earlier than its parent. */
  #siftUp(event: ScheduledEvent): void {
    const events = this.#events;
    const dueTimes = this.#dueTimes;
    const dueAt = event.dueAt;

    let index = events.length - 1;
    while (index > 0) {
      // The shift is a fast integer division by `CHILDREN_PER_ENTRY`.
      const parentIndex = (index - 1) >> 2;
      const parentDueAt = dueTimes[parentIndex] ?? 0;
      const parent = events[parentIndex];
      // The new event was scheduled last, so it stays below a parent with the same time.
      if (parent === undefined || parentDueAt <= dueAt) break;

      events[index] = parent;
      dueTimes[index] = parentDueAt;
      index = parentIndex;
    }

    events[index] = event;
    dueTimes[index] = dueAt;
  }

  /** Puts an event in place of the removed root, and moves it down until it comes before all of its children. */
  #siftDown(event: ScheduledEvent): void {
    const events = this.#events;
    const dueTimes = this.#dueTimes;
    const dueAt = event.dueAt;

    let index = 0;
    while (true) {
      const firstChildIndex = CHILDREN_PER_ENTRY * index + 1;
      if (firstChildIndex >= events.length) break;

      const childIndex = this.#findEarliestSibling(firstChildIndex);
      const childDueAt = dueTimes[childIndex] ?? 0;
      const child = events[childIndex];
      if (child === undefined) break;

      const comesBeforeChild =
        dueAt < childDueAt || (dueAt === childDueAt && event.sequence < child.sequence);
      if (comesBeforeChild) break;

      events[index] = child;
      dueTimes[index] = childDueAt;
      index = childIndex;
    }

    events[index] = event;
    dueTimes[index] = dueAt;
  }

  /** Returns the index of the earliest event in a group of siblings, which begins at `firstIndex`. */
  #findEarliestSibling(firstIndex: number): number {
    const dueTimes = this.#dueTimes;
    const endIndex = Math.min(firstIndex + CHILDREN_PER_ENTRY, this.#events.length);

    let earliestIndex = firstIndex;
    let earliestDueAt = dueTimes[firstIndex] ?? 0;
    for (let index = firstIndex + 1; index < endIndex; index += 1) {
      const dueAt = dueTimes[index] ?? 0;
      const isEarlier =
        dueAt < earliestDueAt || (dueAt === earliestDueAt && this.#wasScheduledBefore(index, earliestIndex));
      if (isEarlier) {
        earliestDueAt = dueAt;
        earliestIndex = index;
      }
    }
    return earliestIndex;
  }

  #wasScheduledBefore(index: number, otherIndex: number): boolean {
    const sequence = this.#events[index]?.sequence ?? 0;
    const otherSequence = this.#events[otherIndex]?.sequence ?? 0;
    return sequence < otherSequence;
  }

  #doubleCapacity(): void {
    const largerArray = new Float64Array(2 * this.#dueTimes.length);
    largerArray.set(this.#dueTimes);
    this.#dueTimes = largerArray;
  }
}
