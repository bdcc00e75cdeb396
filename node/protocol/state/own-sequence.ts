/**
 * Tracks the sequence number of this node's last write, for the replica (replica.ts). A sequence number must never be
 * used twice, not even after the node was restored from a backup and has forgotten writes that its peers have seen.
 *
 * After each start, the sequence therefore continues from the wall clock in microseconds. That skips all forgotten
 * sequence numbers, because a node would have to write a million records a second to get ahead of its clock.
 *
 * If the clock is behind the stored sequence number, the sequence instead jumps ahead from the stored number. The size
 * of the jump depends on the clock, so that two starts from the same backup use different numbers.
 *
 * A peer may also claim that it has seen a later write of this node. Such a claim raises the sequence only within
 * limits, because the peer may be malicious.
 */
import { sometimes } from '../assertions.ts';
import type { NodeId } from '../ids.ts';
import type { Dot, SignedRecord } from './record.ts';

const MICROSECONDS_PER_MS = 1_000;

/**
 * If the clock is behind the stored sequence number, a start skips at least this many numbers, and fewer than twice as
 * many. The value is an estimate of what is enough to skip all forgotten writes.
 */
const MIN_SKIPPED_SEQUENCES = 2 ** 27;

/**
 * Returns the sequence number after which the writes of a newly started node continue.
 *
 * @param wallMs The wall clock in ms since the epoch. With 0, the writes continue directly after `lastSequence`.
 */
export function computeStartSequence(lastSequence: number, wallMs: number): number {
  const clockSequence = wallMs * MICROSECONDS_PER_MS;
  if (clockSequence === 0) return lastSequence;

  const isClockBehind = clockSequence < lastSequence;
  // `sometimes` marks a rare case for the tests' coverage report, and does not affect the node.
  sometimes(isClockBehind, 'a node starts with a clock that is behind its store');
  const skippedSequences = MIN_SKIPPED_SEQUENCES + (clockSequence % MIN_SKIPPED_SEQUENCES);
  // mutation point: first-sequence
  return isClockBehind ? lastSequence + skippedSequences : clockSequence;
}

export class OwnSequence {
  readonly #self: NodeId;
  readonly #maxClaimLeadMs: number;
  #lastSequence = 0;
  /**
   * The greatest sequence number that is trusted without relying on a peer's claim. It is set at the start, and rises
   * when a peer returns a forgotten record with this node's signature. A claim may exceed it only slightly.
   *
   * New writes do not raise it. Otherwise a malicious member could push the sequence further ahead after each write.
   */
  #provenSequence = 0;

  /**
   * @param maxClaimLeadMs How far a peer's claim may be ahead of `#provenSequence`. A millisecond stands for 1,000
   *   sequence numbers.
   */
  constructor(self: NodeId, maxClaimLeadMs: number) {
    this.#self = self;
    this.#maxClaimLeadMs = maxClaimLeadMs;
  }

  get last(): number {
    return this.#lastSequence;
  }

  /** Sets the sequence number of this node's newest write, after a write or when loading from the store. */
  set(sequence: number): void {
    this.#lastSequence = sequence;
  }

  /** Makes the jump that is described at the top of this file. Call this once, after the store has been loaded. */
  start(wallMs: number): void {
    this.#lastSequence = computeStartSequence(this.#lastSequence, wallMs);
    this.#provenSequence = this.#lastSequence;
  }

  /**
   * Raises the sequence number if the record reveals a write that this node has forgotten. The record's `dot` (author
   * and sequence number) proves a write. Its `context` lists the writes that it replaces, which is only a claim.
   *
   * @param wallMs This node's wall clock.
   */
  observeRecord({ dot, context }: SignedRecord, wallMs: number): void {
    this.observeDot(dot);
    for (const { author, sequence } of context) {
      if (author === this.#self) this.observeClaim(sequence, wallMs);
    }
  }

  /** Raises the sequence number if the dot of a verified record identifies a write that this node has forgotten. */
  observeDot({ author, sequence }: Dot): void {
    if (author !== this.#self || sequence <= this.#lastSequence) return;
    this.#lastSequence = sequence;
    this.#provenSequence = sequence;
  }

  /**
   * Handles a peer's claim that it has seen this node's writes up to the given sequence number. A number beyond this
   * node's last write means that this node was restored from a backup.
   *
   * No signature of this node proves the claim. The claim must therefore not move the sequence ahead of the clock,
   * because the next start relies on the clock being ahead. There is one exception, for a clock that ran fast in the
   * past: a claim that is only slightly beyond `#provenSequence` is accepted too.
   *
   * @returns Whether the sequence number was raised.
   */
  observeClaim(claimedSequence: number, wallMs: number): boolean {
    // With 0 as its first argument, `computeStartSequence` only converts milliseconds to sequence numbers.
    const clockLimit = computeStartSequence(0, wallMs);
    const proofLimit = this.#provenSequence + computeStartSequence(0, this.#maxClaimLeadMs);
    const maxCredibleSequence = Math.max(clockLimit, proofLimit);
    if (claimedSequence <= this.#lastSequence || claimedSequence > maxCredibleSequence) return false;

    // This marks a rare case for the tests' coverage report.
    sometimes(true, 'a member knows of writes that their author has forgotten');
    this.#lastSequence = claimedSequence;
    return true;
  }
}
