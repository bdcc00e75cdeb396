/**
 * The first strategy: version vectors say exactly what is missing, whatever the size of the state. The asker says what
 * it has seen; the peer sends the live records beyond that and says what it has seen itself; the asker sends what is
 * beyond that. For a newcomer the same strategy carries a whole snapshot, page by page, and resumes where it stopped
 * after an interruption.
 *
 * If a key was overwritten many times while both were apart, only its last record is sent, so the two vectors never
 * become equal. `Exchanged` remembers what a pass has covered in this way; else every session would look it up again.
 */
import { always, sometimes } from '../assertions.ts';
import type { Digest } from '../ids.ts';
import { isWhole } from '../state/memory/bodies.ts';
import { hashLeaf } from '../state/merkle.ts';
import { ListBytes } from '../record-list.ts';
import type { Replica } from '../state/replica.ts';
import type { Dot, SignedRecord } from '../state/record.ts';
import { VersionVector } from '../state/version-vector.ts';
import type { TransferLimits } from './transfer-limits.ts';
import type { DeltaOptions } from './options.ts';
import type { SyncReply, SyncRequest } from './messages.ts';
import { PushRejections } from './push-rejections.ts';

/**
 * What was exchanged with one peer since it was met; forgotten when one of the two restarts.
 *
 * Differences subtract the exchanged dots first. The rest is recent, so the old holes of a long vector cost no time.
 */
export class Exchanged {
  #seen: VersionVector | null = null;
  #root: Digest | null = null;
  /** dots that the peer has seen and whose live records it has sent us */
  pulled = new VersionVector();
  /**
   * Dots that count as pulled only because the roots were equal. Messages can arrive out of order, so that root may be
   * older than `seen`, and we may still lack these records.
   */
  #assumed = new VersionVector();
  /** dots that we have seen and whose live records the peer has accepted */
  pushed = new VersionVector();

  /** What the peer last said it has seen; null while it does not say. */
  get seen(): VersionVector | null {
    return this.#seen;
  }

  /** The peer has not changed since it said what it has seen. @param root as it last said */
  isCurrent(root: Digest | null): boolean {
    return this.#root !== null && this.#root === root;
  }

  /**
   * Those of the peer's dots whose records have not arrived. A record has arrived if it was merged here, or if a whole
   * pass left it out because it had been replaced. Catch-up, stability and the sessions all decide by this rule.
   *
   * @param vector what we have seen
   */
  outstanding(dots: VersionVector, vector: VersionVector): VersionVector {
    return dots.without(this.pulled).without(vector);
  }

  /** What the peer has and we lack; null while it does not say. @param vector what we have seen */
  lackingHere(vector: VersionVector): VersionVector | null {
    return this.#seen && this.outstanding(this.#seen, vector);
  }

  /** What we have and the peer lacks, as far as it says. */
  lackingThere(vector: VersionVector): VersionVector {
    return this.#seen === null ? new VersionVector() : vector.without(this.pushed).without(this.#seen);
  }

  /** Both roots are equal, so both sides have the same live records. @param vector what we have seen */
  onEqualRoots(vector: VersionVector, root: Digest): void {
    this.pushed = vector.clone();
    if (this.#seen === null) return;
    const certain = this.isCurrent(root) ? this.#seen : this.pulled.without(this.#assumed);
    this.#assumed = this.#seen.without(certain).without(vector);
    this.pulled = this.#seen.clone();
  }

  /** Whether the peer has certainly sent us the live records of these dots. */
  hasPulled(dots: VersionVector): boolean {
    return dots.isWithin(this.pulled) && dots.intersection(this.#assumed).size === 0;
  }

  /** Keeps in `pulled` only what is certain. @returns whether anything was assumed */
  forgetAssumed(): boolean {
    if (this.#assumed.size === 0) return false;
    this.pulled = this.pulled.without(this.#assumed);
    this.#assumed = new VersionVector();
    return true;
  }

  /**
   * @param seen as the peer reports it. If it has shrunk, the peer restored a backup, and earlier pushes no longer
   *   count
   * @param root of the peer at that moment
   */
  onVector(seen: VersionVector | null, root: Digest): void {
    sometimes(seen === null, 'a member states no version vector');
    if (seen !== null && this.#seen !== null && !this.#seen.isWithin(seen)) this.pushed = new VersionVector();
    this.#seen = seen;
    this.#root = root;
  }
}

export interface Page {
  /** by author, then sequence */
  readonly records: readonly SignedRecord[];
  /** where to continue; null on the last page */
  readonly after: Dot | null;
  /** missing dots after `after`, live or replaced */
  readonly left: number;
  /** some records before `after` may not be sent now, or their bytes are lost */
  readonly isWithheld: boolean;
}

export interface PageLimits {
  /** of records; the first record is always included */
  readonly bytesMax: number;
  /** Records that are looked at, some of which may not be sent: 10,000 take up to 0.1 s. */
  readonly recordsMax: number;
}

/**
 * One page of the live records whose dots are lacking. Replaced records cost no time.
 *
 * @param after the end of the page before, null for the first
 * @param options what may not be sent; by default, everything may
 */
export function pageOf(
  replica: Replica,
  lacking: VersionVector,
  after: Dot | null,
  { bytesMax, recordsMax }: PageLimits,
  {
    mayPush = () => true,
    rejections,
  }: { readonly mayPush?: TransferLimits['mayPush']; readonly rejections?: PushRejections } = {},
): Page {
  const records: SignedRecord[] = [];
  const list = new ListBytes();
  let bytes = 0;
  let lookups = 0;
  let isWithheld = false;
  for (const dot of replica.liveDots(lacking, after)) {
    always(lacking.has(dot), 'a page has only records that the member lacks');
    const isExcluded =
      rejections?.isEmpty === false &&
      replica.recordsOf(dot, 'stub').every((one) => rejections.excludes(one));
    const all = isExcluded ? [] : replica.recordsOf(dot);
    const live = all.filter((record) => isWhole(record) && mayPush(record));
    for (const record of live) bytes += list.add(record);
    if (lookups >= recordsMax || (records.length > 0 && bytes > bytesMax)) {
      const last = lacking.before(dot);
      always(last !== null || lookups === 0, 'a full page says where the next one begins');
      sometimes(true, 'a page is full');
      return { records, after: last, left: lacking.countAfter(last), isWithheld };
    }
    records.push(...live);
    isWithheld ||= isExcluded || live.length < all.length;
    lookups += 1;
  }
  return { records, after: null, left: 0, isWithheld };
}

const EMPTY_ROOT = hashLeaf([]);
const NOTHING: Page = { records: [], after: null, left: 0, isWithheld: false };

const NO_DOTS = new VersionVector();

/** This session's part of the work where several are under way. */
export interface Share {
  /** what we had seen when the session began */
  readonly vector: VersionVector;
  /** the peer has not changed since it said what it has seen */
  readonly isCurrent: boolean;
  /** dots that other members are bringing: the peer need not send them */
  readonly elsewhere: () => VersionVector;
  /** whether those are many */
  readonly isBesideFetch: () => boolean;
  /** bytes of records in one page at most. @param asked the number of pages requested so far */
  readonly pageBytes: (asked: number) => number;
  /** records that are pushed at most: if the peer lacks more, it fetches them */
  readonly pushMax: () => number;
}

/** No other session is under way. */
export const WHOLE_SHARE: Share = {
  vector: NO_DOTS,
  isCurrent: true,
  elsewhere: () => NO_DOTS,
  isBesideFetch: () => false,
  pageBytes: () => Number.POSITIVE_INFINITY,
  pushMax: () => Number.POSITIVE_INFINITY,
};

/** One session's exchange by version vectors. Call `next` and `onReply` in turn. */
export class Delta {
  readonly #options: DeltaOptions;
  readonly #exchanged: Exchanged;
  readonly #limits: TransferLimits;
  readonly #share: Share;
  readonly #rejections = new PushRejections();
  #passes = 0;
  /** where the peer's next page in this pass starts */
  #pullAfter: Dot | null = null;
  #hasPulled = false;
  /** what the peer had seen when this pass began; empty once a page states no vector */
  #pullVector: VersionVector | null = null;
  /** our next page, once it is looked up */
  #page: Page | null = null;
  #pushAfter: Dot | null = null;
  #hasPushed = false;
  /** what we had seen when this pass began */
  #pushVector = NO_DOTS;
  #pushing: readonly SignedRecord[] = [];
  #pagesAsked = 0;
  #isAnswered = false;
  /** what the last question claimed to have */
  #told = NO_DOTS;
  /** dots of this pass that others are bringing */
  #elsewhere = NO_DOTS;
  /** the peer fetches what it lacks */
  isLeftToPeer = false;
  /** this pass moved a record */
  #hasMoved = false;
  /** our root when this pass began; records that were known, or refused, do not change it */
  #passRoot: Digest | null = null;
  /** a record was not accepted, or not sent, on either side: nothing counts as exchanged */
  hasGaps = false;
  pushed = 0;
  pulled = 0;

  constructor(options: DeltaOptions, exchanged: Exchanged, limits: TransferLimits, share: Share) {
    this.#options = options;
    this.#exchanged = exchanged;
    this.#limits = limits;
    this.#share = share;
  }

  /** What the peer has seen; null while it does not say, or has changed since. */
  get #seen(): VersionVector | null {
    return this.#share.isCurrent || this.#isAnswered ? this.#exchanged.seen : null;
  }

  /** Dots that the peer is bringing; null while we do not know what it has. */
  get coming(): VersionVector | null {
    if (this.#hasPulled) return NO_DOTS;
    return this.#seen?.without(this.#told) ?? null;
  }

  /**
   * Dots of the records in the pending request, which our answers leave out. Records that conflict with a tombstone are
   * not among them: the request may be lost, and the peer must know of them before it collects (stability.ts).
   */
  onTheirWay(replica: Replica): VersionVector {
    const dots = new VersionVector();
    const mayConflict = replica.tombstoneCount > 0 && replica.siblingCount() > 0;
    for (const { dot, key } of this.#pushing) {
      const live = mayConflict ? replica.live(key, 'stub') : [];
      if (live.length < 2 || live.every(({ value }) => value !== null)) dots.add(dot);
    }
    return dots;
  }

  /** Whether the version vectors say that neither side lacks anything. */
  isComplete(replica: Replica): boolean {
    const seen = this.#seen;
    if (seen === null || !this.#exchanged.outstanding(seen, replica.vector).isWithin(this.#limits.unwanted))
      return false;
    return this.#exchanged.lackingThere(replica.vector).size === 0;
  }

  /** Whether our vector is too long to send in a request. */
  isTooLong(replica: Replica): boolean {
    return (
      replica.vector.size > this.#options.rangesMax && this.#notNeeded(replica).size > this.#options.rangesMax
    );
  }

  /** The last pass moved nothing: version vectors do not explain why the roots differ. */
  isExhausted(replica: Replica): boolean {
    return !this.#hasMoved && !this.hasLeft(replica);
  }

  /** Something is still lacking that this session leaves to others. */
  hasLeft(replica: Replica): boolean {
    if (this.isLeftToPeer) return true;
    const lacking = this.#exchanged.lackingHere(replica.vector);
    return lacking !== null && lacking.intersection(this.#elsewhere).size > 0;
  }

  /** @returns the next question; null when a whole pass moved nothing, or after `passesMax` passes */
  next(replica: Replica): SyncRequest | null {
    if (this.#passes === 0) this.#beginPass(replica);
    else if (this.#isPassOver(replica)) {
      if (replica.root() !== this.#passRoot) this.#hasMoved = true;
      if (!this.#hasMoved || this.#passes >= this.#options.passesMax) return null;
      // Beside a large fetch, another pass would only repeat what gossip is bringing.
      if (this.hasLeft(replica) && this.#share.isBesideFetch()) return null;
      this.#beginPass(replica);
    }
    const page = this.#nextPage(replica);
    if (page.isWithheld) this.hasGaps = true;
    this.#page = null;
    this.#pushAfter = page.after;
    this.#hasPushed = page.after === null && this.#seen !== null;
    this.#pushing = page.records;
    return this.#question(replica, this.#pullAfter, page.records);
  }

  /**
   * Asks for the next page while the current one is still being verified. The records of the current page come before
   * `after`, so they are not sent twice.
   *
   * @returns null while there are records to push, because each push waits for the previous answer
   */
  nextAhead(after: Dot, replica: Replica): SyncRequest | null {
    if (this.#pushing.length > 0 || !isBehind(after, this.#pullAfter)) return null;
    const isPulling = this.#seen === null || this.#isPushOver(replica);
    return isPulling ? this.#question(replica, after, []) : null;
  }

  countArrived(count: number): void {
    this.pulled += count;
  }

  /** Records in the reply must have been merged. @returns what is wrong with it; null when nothing is */
  onReply(reply: SyncReply): string | null {
    if (reply.type !== 'missing') return 'wrong_reply_type';
    const { vector, records, after, root } = reply;
    if (after !== null && !isBehind(after, this.#pullAfter)) return 'no_progress';
    // A peer states no vector if its store takes no writes, it cannot read a record, or the vector is too long.
    const seen = vector.size === 0 && root !== EMPTY_ROOT ? null : vector;
    this.#exchanged.onVector(seen, root);
    this.#isAnswered = true;
    const refused = this.#pushing.filter(({ dot }) => seen?.has(dot) !== true);
    const taken = this.#pushing.length - refused.length;
    if (refused.length > 0) this.hasGaps = true;
    sometimes(refused.length > 0, 'a member does not take a record of a session');
    if (seen !== null) this.#rejections.record(refused);
    this.#pushing = [];
    this.countArrived(records.length);
    this.pushed += taken;
    if (taken > 0) this.#hasMoved = true;
    // A page without a vector may have left records out, so the claim of the first page no longer holds.
    if (this.#pullVector === null || seen === null) this.#pullVector = vector;
    this.#pullAfter = after;
    this.#hasPulled = after === null;
    // Only the latest claim counts, so that a broken member's inventions do not pile up.
    if (this.#hasPulled && !this.hasGaps) this.#exchanged.pulled = this.#pullVector.without(this.#elsewhere);
    return null;
  }

  #question(replica: Replica, after: Dot | null, records: readonly SignedRecord[]): SyncRequest {
    const elsewhere = this.#share.elsewhere();
    this.#elsewhere.join(elsewhere);
    const vector = this.#notNeeded(replica);
    vector.join(elsewhere);
    this.#told = vector.clone();
    const bytesMax = Math.min(
      this.#options.pullBytesMax,
      this.#limits.pull,
      this.#share.pageBytes(this.#pagesAsked),
    );
    this.#pagesAsked += 1;
    return { type: 'delta', root: replica.root(), vector, after, bytesMax, records };
  }

  #beginPass(replica: Replica): void {
    this.#passes += 1;
    this.#pullAfter = null;
    this.#hasPulled = false;
    this.#pullVector = null;
    this.#page = null;
    this.#pushAfter = null;
    this.#hasPushed = false;
    this.#pushVector = replica.vector.clone();
    this.#elsewhere = new VersionVector();
    this.isLeftToPeer = false;
    this.#passRoot = replica.root();
    this.#hasMoved = false;
  }

  /** Nothing is left to be asked for, nor to be sent. */
  #isPassOver(replica: Replica): boolean {
    if (!this.#hasPulled) return false;
    if (this.#seen === null) return true;
    if (!this.#isPushOver(replica)) return false;
    if (!this.hasGaps && !this.isLeftToPeer) this.#exchanged.pushed.join(this.#pushVector);
    return true;
  }

  /** Looks for records that are left to push. */
  #isPushOver(replica: Replica): boolean {
    if (this.#hasPushed) return true;
    this.#page = this.#nextPage(replica);
    if (this.#page.records.length > 0 || this.#page.after !== null) return false;
    if (this.#page.isWithheld) this.hasGaps = true;
    this.#hasPushed = true;
    return true;
  }

  #nextPage(replica: Replica): Page {
    if (this.#page !== null) return this.#page;
    if (this.#seen === null || this.#hasPushed) return NOTHING;
    const { pushBytesMax, pushRecordsMax: recordsMax } = this.#options;
    const bytesMax = Math.min(pushBytesMax, this.#limits.push);
    // With the current vector, a pass would last for as long as clients write.
    const lacking = this.#exchanged.lackingThere(this.#pushVector);
    if (lacking.count > this.#share.pushMax()) {
      this.isLeftToPeer = true;
      return NOTHING;
    }
    const options = { mayPush: this.#limits.mayPush, rejections: this.#rejections };
    return pageOf(replica, lacking, this.#pushAfter, { bytesMax, recordsMax }, options);
  }

  /** What we have seen, would refuse, or know that the peer need not look up. */
  #notNeeded(replica: Replica): VersionVector {
    const exchanged = replica.vector.clone();
    exchanged.join(this.#exchanged.pulled);
    exchanged.join(this.#limits.unwanted);
    return exchanged;
  }
}

/** Whether `dot` comes after `before` in the order of a vector's dots. */
function isBehind(dot: Dot, before: Dot | null): boolean {
  if (before === null || dot.author > before.author) return true;
  return dot.author === before.author && dot.sequence > before.sequence;
}
