/**
 * Fetches what has replaced the records that a comparison missed. A transfer asks by id, so it never gets a key that is
 * overwritten within each round trip. A healing node must not serve without that key (ADR 11).
 *
 * A delta asks for what was written since the session began. Its vector omits older holes, so it can be sent. A hot key
 * could slip between two pages, so the request is repeated from the start until the rest fits into one page.
 */
import type { Replica } from '../state/replica.ts';
import type { VersionVector } from '../state/version-vector.ts';
import type { TransferLimits } from './transfer-limits.ts';
import { REPLACEMENT_PAGES_MAX, SESSION_DEFAULTS } from './options.ts';
import type { SyncReply, SyncRequest } from './messages.ts';

/** The extra delta that ends a healing node's full comparison. */
export class Replacements {
  readonly #had: VersionVector;
  readonly #limits: TransferLimits;
  #pages = 0;
  isAsking = false;
  /** the last reply left records out */
  hasGaps = false;
  pulled = 0;

  /** @param had what we had seen when the session began */
  constructor(had: VersionVector, limits: TransferLimits) {
    this.#had = had;
    this.#limits = limits;
  }

  next(replica: Replica): SyncRequest | null {
    if (this.#pages >= (this.hasGaps ? REPLACEMENT_PAGES_MAX : 1)) return null;
    this.#pages += 1;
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
    this.pulled += reply.records.length;
    this.hasGaps = reply.after !== null;
    return null;
  }
}
