/**
 * The sequence of this node's last write. No sequence is ever used twice, not even after the store was restored from a
 * backup and has forgotten sequences that peers have seen.
 *
 * Each start continues from the wall clock in µs, or from the last sequence if that is greater. So the forgotten
 * sequences are skipped as long as the clock is past the time at which they were used, and a node may write a million
 * records a second before it outruns its clock.
 */
import type { NodeId } from '../ids.ts';
import type { Dot, SignedRecord } from './record.ts';

export function firstSequence(last: number, wallMs: number): number {
  // seam: first-sequence
  return Math.max(last, wallMs * 1_000);
}

export class OwnSequence {
  readonly #self: NodeId;
  readonly #aheadMaxMs: number;
  #last = 0;
  /** the greatest sequence in a record that we signed */
  #signed = 0;

  /** @param aheadMaxMs how far another clock may be ahead of ours */
  constructor(self: NodeId, aheadMaxMs: number) {
    this.#self = self;
    this.#aheadMaxMs = aheadMaxMs;
  }

  get last(): number {
    return this.#last;
  }

  /** Sets the sequence of our newest write, after a write or from the store. */
  set(sequence: number): void {
    this.#last = sequence;
  }

  start(wallMs: number): void {
    this.#last = firstSequence(this.#last, wallMs);
  }

  /** Learns from a record: from its dot when it is ours, and from our own entry in its context. */
  learnFrom({ dot, context, stamp }: SignedRecord): void {
    this.learnDot(dot);
    for (const { author, sequence } of context) if (author === this.#self) this.hear(sequence, stamp.wallMs);
  }

  learnDot({ author, sequence }: Dot): void {
    if (author !== this.#self) return;
    this.#last = Math.max(this.#last, sequence);
    this.#signed = Math.max(this.#signed, sequence);
  }

  /**
   * A peer says that it has seen our writes up to this one. If that is beyond our last one, our store is a restored
   * backup. Sequences that no clock could have reached are not believed, unless our clock was ahead before: then a
   * record under our own signature says so.
   *
   * @returns whether our sequence was raised
   */
  hear(sequence: number, wallMs: number): boolean {
    const credible = Math.max(
      firstSequence(0, wallMs + this.#aheadMaxMs),
      this.#signed + firstSequence(0, this.#aheadMaxMs),
    );
    if (sequence <= this.#last || sequence > credible) return false;
    this.#last = sequence;
    return true;
  }
}
