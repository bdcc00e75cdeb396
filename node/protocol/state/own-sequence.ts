/**
 * The sequence of this node's last write. No sequence is ever used twice, not even after the store was restored from a
 * backup and has forgotten sequences that peers have seen.
 *
 * Each start continues from the wall clock in µs, which skips the forgotten sequences: a node would have to write a
 * million records a second to outrun its clock. If the clock is behind the store, the start jumps by an amount that
 * depends on the clock, so that two starts from one copy differ.
 */
import { sometimes } from '../assertions.ts';
import type { NodeId } from '../ids.ts';
import type { Dot, SignedRecord } from './record.ts';

/** A start whose clock is behind its store skips this many sequences, and up to as many again. A guess. */
const SKIPPED_MIN = 2 ** 27;

/** The sequence after which a run begins. @param wallMs ms since the epoch; 0 continues from `last` */
export function firstSequence(last: number, wallMs: number): number {
  const micros = wallMs * 1_000;
  if (micros === 0) return last;
  sometimes(micros < last, 'a node starts with a clock that is behind its store');
  // mutation point: first-sequence
  return micros >= last ? micros : last + SKIPPED_MIN + (micros % SKIPPED_MIN);
}

/** Hands out this node's sequence numbers. */
export class OwnSequence {
  readonly #self: NodeId;
  readonly #aheadMaxMs: number;
  #last = 0;
  /**
   * The sequence at the start, or a greater one that a peer has shown under our signature. Writes of this
   * run do not raise it: otherwise a liar could push the sequence further ahead of the clock after each of them.
   */
  #proven = 0;

  /** @param aheadMaxMs how far a claim may exceed a proven sequence */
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
    this.#proven = this.#last;
  }

  /**
   * Learns from a record: from its dot when it is ours, and from our own entry in its context.
   *
   * @param wallMs this node's clock
   */
  learnFrom({ dot, context }: SignedRecord, wallMs: number): void {
    this.learnDot(dot);
    for (const { author, sequence } of context) if (author === this.#self) this.observe(sequence, wallMs);
  }

  learnDot({ author, sequence }: Dot): void {
    if (author !== this.#self || sequence <= this.#last) return;
    this.#last = sequence;
    this.#proven = sequence;
  }

  /**
   * A peer says that it has seen our writes up to this one. If that is beyond our last one, our store is a restored
   * backup. The claim is unsigned, so it cannot move the sequence beyond our clock: the next start relies on that. But
   * our clock may have been ahead before, so claims shortly beyond a proven sequence count too.
   *
   * @returns whether our sequence was raised
   */
  observe(sequence: number, wallMs: number): boolean {
    const credible = Math.max(firstSequence(0, wallMs), this.#proven + firstSequence(0, this.#aheadMaxMs));
    if (sequence <= this.#last || sequence > credible) return false;
    sometimes(true, 'a member knows of writes that their author has forgotten');
    this.#last = sequence;
    return true;
  }
}
