/**
 * Fetches what has replaced the records that a comparison missed. A transfer asks by id, so it never gets a key that is
 * overwritten within each round trip. A healing node must not serve without that key (ADR 11).
 *
 * One delta asks for what was written since the session began. Its vector omits older holes, so it can be sent.
 */
import type { Replica } from '../state/replica.ts';
import type { VersionVector } from '../state/version-vector.ts';
import type { TransferLimits } from './transfer-limits.ts';
import { SESSION_DEFAULTS } from './options.ts';
import type { SyncReply, SyncRequest } from './messages.ts';

/** The extra delta that ends a healing node's full comparison. */
export class Replacements {
  readonly #had: VersionVector;
  readonly #limits: TransferLimits;
  #wasAsked = false;
  isAsking = false;
  /** they did not fit into one page. A hot key could slip between two pages, so the next session tries again */
  hasGaps = false;
  pulled = 0;

  /** @param had what we had seen when the session began */
  constructor(had: VersionVector, limits: TransferLimits) {
    this.#had = had;
    this.#limits = limits;
  }

  next(replica: Replica): SyncRequest | null {
    if (this.#wasAsked) return null;
    this.#wasAsked = true;
    this.isAsking = true;
    const vector = this.#had.withoutHoles();
    // Under load, the records that gossip has brought meanwhile would overfill the page every time.
    vector.join(replica.vector.without(vector).firstRanges(SESSION_DEFAULTS.rangesMax));
    return {
      type: 'delta',
      root: replica.root(),
      vector,
      after: null,
      bytesMax: this.#limits.pull,
      records: [],
    };
  }

  /** @returns what is wrong with the reply; null when nothing is */
  take(reply: SyncReply): string | null {
    this.isAsking = false;
    if (reply.type !== 'missing') return 'wrong_reply_type';
    this.pulled = reply.records.length;
    this.hasGaps = reply.after !== null;
    return null;
  }
}
