/**
 * Tells whether a member that lacks many of our records is getting them from somebody else. Then we need not push them.
 *
 * Only the records that it lacked at the beginning count, because gossip may bring it newer ones. This is only for
 * members that can ask: they notice a slow donor themselves (donor-selector.ts).
 */
import type { VersionVector } from '../state/version-vector.ts';
import type { Exchanged } from './delta.ts';
import { CATCH_UP } from './options.ts';

/** Watches whether a member's backlog of our records shrinks. */
export class CatchUp {
  #lacked: VersionVector;
  readonly #recordsPerLook: number;
  /** pages arrive in bursts, so a large one counts for several looks */
  #looksLeft = 0;

  /** @param lacked what we have and the member lacks */
  constructor(lacked: VersionVector) {
    const { share, recordsMin, recordsMax } = CATCH_UP;
    this.#lacked = lacked;
    this.#recordsPerLook = Math.max(recordsMin, Math.min(recordsMax, share * lacked.count));
  }

  /** Whether enough has arrived lately. After `true`, the caller waits for `yieldFetchMs`. */
  hasAdvanced(exchanged: Exchanged): boolean {
    const before = this.#lacked.count;
    this.#lacked = exchanged.lackingThere(this.#lacked);
    const earned = (before - this.#lacked.count) / this.#recordsPerLook;
    const looks = Math.min(CATCH_UP.looksMax, this.#looksLeft + earned);
    this.#looksLeft = Math.max(0, looks - 1);
    return looks >= 1;
  }
}
