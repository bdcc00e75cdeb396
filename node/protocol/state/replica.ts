/**
 * The state of one node: its live records, its clock and its sequence.
 *
 * Everything happens in memory and at once. `drainChanges` returns what must become durable; the caller flushes that
 * before it tells anybody (DESIGN P1).
 *
 * A record counts as replaced only if a signed record proves it: a live one, or a collected tombstone that is kept
 * (collected-tombstones.ts). So a deleted value does not come back, and no member's claim can keep a value out.
 *
 * A key whose winner is a tombstone has no value: no listing shows it, it has no version, and the next write creates it
 * anew. `get` still shows it with the siblings that lost to the tombstone, so that no conflict is swallowed.
 */
import { always, sometimes } from '../assertions.ts';
import type { Digest, NodeId, RecordId } from '../ids.ts';
import type { CooperativeTask } from '../cooperative-task.ts';
import { AuthorLog } from './log/author-log.ts';
import { Author, type Fields } from './author.ts';
import { compareStamps, isTooFarAhead, observe, STAMP_ZERO, tickAfter, type Stamp } from './clock.ts';
import { contextOf } from './context.ts';
import type { Deadline } from './deadlines.ts';
import { expiryStampAfter, isExpiry } from './expiry.ts';
import type { Form } from './former-record.ts';
import { forgetHoles } from './holes.ts';
import { Incidents, surplusOf, type Incident } from './incidents.ts';
import { Evidence } from './evidence.ts';
import { ConflictReport, hasValue, versionOf, viewOf, type KeyView } from './key-view.ts';
import { ALL_KEYS, inBoth, keysBehind, type KeyRange, type Walk } from './key-range.ts';
import { LiveRecords, type LoadedRecord } from './live-records.ts';
import { Bodies, isWhole } from './memory/bodies.ts';
import { isOneTooMany, knows, mergeKey, SIBLINGS_MAX } from './merge.ts';
import { rememberedOf, type CurrentMetadata, type ReplicaMetadata } from './metadata.ts';
import type { TrieView } from './merkle.ts';
import { OwnSequence } from './own-sequence.ts';
import { mismatchOf } from './precondition.ts';
import type { ReceivedRecord } from './received-record.ts';
import type { Dot, DotRange, DraftRecord, SignedRecord, VerifiedRecord } from './record.ts';
import { toRestamp } from './restamp.ts';
import { Quotas, type QuotaOptions, type Full } from './quotas.ts';
import { isReserved, RESERVED, type ReservedKeys } from './reserved.ts';
import { VersionVector } from './version-vector.ts';
import { lastOfEach, type Precondition, type WriteEntry, type Written, type Mismatch } from './write.ts';
import { AHEAD_MAX_MS } from './options.ts';
import type { FindShared } from './memory/packed-records.ts';
import type { LogEntry } from './log/log-page.ts';
import type { RecordChanges } from './pending-changes.ts';

export type WriteResult =
  | { readonly ok: true; readonly records: readonly SignedRecord[]; readonly written: readonly Written[] }
  | Mismatch
  | ({ readonly ok: false; readonly reason: 'full' } & Full);

/**
 * `fresh`: it is live now; `known`: it was live already; `covered`: it was replaced long ago, or by a live record;
 * `ahead`: refused, its stamp is too far in the future; `full`: refused, there is no room for it; `crowded`: refused,
 * because its key has too many siblings now
 */
export type MergeOutcome = 'fresh' | 'known' | 'covered' | 'ahead' | 'full' | 'crowded';

/** What must become durable together. */
export interface Changes extends RecordChanges {
  /** what this node signed */
  readonly commits: readonly LogEntry[];
  /** last sequence used by this node */
  readonly sequence: number;
  /** the clock: greatest stamp seen */
  readonly wallMs: number;
  readonly counter: number;
}

export interface ReplicaModules {
  readonly self: NodeId;
  /** Whether no member has a write of ours that we have forgotten. Default: unknown, so false. */
  readonly knowsOwnPast?: () => boolean;
  /** Ed25519 of `self` */
  readonly sign: (bytes: Uint8Array) => Uint8Array;
  /** Records that already exist as objects, where many replicas share a process. Default none. */
  readonly sharedRecords?: FindShared;
  /** The bodies of large records. By default all records are held in memory. */
  readonly bodies?: Bodies;
  /** See `CollectedTombstones`. */
  readonly collectedMax?: number;
}

export interface ReplicaOptions extends QuotaOptions {
  /** See `AHEAD_MAX_MS`. */
  readonly aheadMaxMs: number;
}

export const REPLICA_DEFAULTS: ReplicaOptions = { aheadMaxMs: AHEAD_MAX_MS };

/** What a store kept beside the records. */
interface LoadedClock {
  readonly sequence: number;
  readonly wallMs: number;
  readonly counter: number;
}

const FINGERPRINT_DOMAIN = Buffer.from('aethel/fingerprints/v1\0', 'latin1');

/** One node's records. `write` and `merge` change them; `drainChanges` returns what to persist. */
export class Replica {
  readonly #self: NodeId;
  readonly #options: ReplicaOptions;
  readonly #author: Author;
  readonly #log: AuthorLog;
  #drafts: DraftRecord[] = [];
  /** Stored records are loaded even if they exceed the quotas. */
  readonly quotas: Quotas;
  readonly #sequence: OwnSequence;
  readonly #live: LiveRecords;
  readonly #liveOf = (key: string): readonly SignedRecord[] => this.#live.records.beforeChange(key);
  readonly #vector = new VersionVector();
  readonly evidence: Evidence;
  #clock: Stamp = STAMP_ZERO;
  readonly #incidents = new Incidents();
  /** the last sequence that `drainChanges` returned */
  #sequenceTaken = 0;

  constructor(modules: ReplicaModules, options: ReplicaOptions) {
    const { self, sharedRecords = null, bodies = new Bodies(null), collectedMax } = modules;
    this.#self = self;
    this.#options = options;
    this.#author = new Author(self, this.#vector, modules.knowsOwnPast);
    this.#log = new AuthorLog(self, modules.sign);
    this.#sequence = new OwnSequence(self, options.aheadMaxMs);
    // A signature that never leaves the process is a secret.
    const secret = modules.sign(FINGERPRINT_DOMAIN);
    const kept = collectedMax === undefined ? {} : { collectedMax };
    this.#live = new LiveRecords({ self, secret, sharedRecords, bodies, ...kept });
    this.evidence = new Evidence(this.#live, this.#vector);
    this.quotas = new Quotas(this.#live, options);
  }

  /**
   * Restores what the store kept: once, before anything else, in pieces. Records that are no longer live are queued for
   * removal.
   *
   * @param seen what was seen beside the live records, and the head of the own log; null when that is not known or
   *   cannot be trusted
   * @param wallMs ms since the epoch, from which the sequence continues; 0 continues from the last one used
   */
  *loading(
    meta: LoadedClock | null,
    records: Iterable<LoadedRecord>,
    seen: (Pick<ReplicaMetadata, 'head' | 'forgottenMs'> & { readonly vector: VersionVector }) | null,
    wallMs: number,
  ): CooperativeTask<void> {
    always(
      this.#live.lastSerial === 0 && this.#sequence.last === 0,
      'a replica loads once, before anything else',
    );
    if (meta !== null) {
      this.#sequence.set(meta.sequence);
      this.#clock = { wallMs: meta.wallMs, counter: meta.counter };
    }
    // First, so that authors keep their order: see `VersionVector.write`.
    if (seen !== null) this.#vector.join(seen.vector);
    const loaded = ({ dot, stamp }: Pick<SignedRecord, 'dot' | 'stamp'>): void => {
      this.#clock = observe(this.#clock, stamp, 0);
      this.#sequence.learnDot(dot);
      this.#vector.add(dot);
    };
    yield* this.#live.loading(records, loaded, (record) => {
      const { outcome, removed } = this.#accept(record, null);
      return outcome === 'fresh' ? removed : null;
    });
    if (seen !== null) this.#log.load(seen.head);
    this.#live.collected.forgottenMs = seen?.forgottenMs ?? 0;
    this.#sequence.start(wallMs);
    this.#sequenceTaken = this.#sequence.last;
  }

  /** See `OwnSequence.hear`. */
  observeOwnSequence(sequence: number, wallMs: number): boolean {
    return this.#sequence.observe(sequence, wallMs);
  }

  /**
   * Writes all entries or none. Of two entries for one key the later counts. Deleting a key without a value is
   * `not-found`, alone and in a batch.
   *
   * @param precondition applies to the only entry
   * @throws CodecError when a key or value exceeds the limits; nothing is changed
   */
  write(given: readonly WriteEntry[], precondition: Precondition | null, wallMs: number): WriteResult {
    const entries = given.filter(({ key, skipsAbsent }) => skipsAbsent !== true || this.hasValue(key));
    if (entries.length === 0) return { ok: true, records: [], written: [] };
    if (precondition !== null && entries.length > 1) throw new RangeError('a precondition is on one entry');
    const mismatch = mismatchOf(entries, precondition, this.#liveOf);
    if (mismatch !== null) return mismatch;

    let sequence = this.#sequence.last;
    let clock = this.#clock;
    const records: DraftRecord[] = [];
    const written: Written[] = [];
    const conflicts = new ConflictReport();
    for (const { key, value, expiresAt } of lastOfEach(entries)) {
      const live = this.#liveOf(key);
      const replaced = this.evidence.withKnown(key, live);
      clock = tickAfter(clock, replaced, wallMs, this.#options.aheadMaxMs);
      sequence += 1;
      const context = this.#author.contextOf(replaced);
      const record = this.#author.write({ key, value, expiresAt, stamp: clock }, context, sequence);
      records.push(record);
      written.push({
        key,
        version: record.id,
        dot: record.dot,
        created: !hasValue(live),
        replaced: conflicts.of(live),
      });
    }
    const full = this.quotas.refusal(records, this.#liveOf);
    sometimes(full !== null, 'a write exceeds a quota');
    if (full !== null) return { ok: false, reason: 'full', ...full };

    always(
      compareStamps(clock, this.#clock) > 0,
      'a write has a greater stamp than all that its author has seen',
    );
    this.#sequence.set(sequence);
    this.#clock = clock;
    for (const record of records) this.#addOwn(record, wallMs);
    return { ok: true, records, written };
  }

  merge(record: VerifiedRecord, wallMs: number): MergeOutcome {
    this.#incidents.lookAtCommit(record);
    const isSeen = this.#vector.has(record.dot);
    const isFirst = !isSeen && this.#live.isFirst(record);
    if (isSeen && this.#live.records.holds(record)) {
      this.#live.heal(record);
      return 'known';
    }
    const ofDot = isSeen ? this.recordsOf(record.dot) : [];
    // mutation point: covered-stays-covered
    if (this.evidence.isReplaced(record, ofDot.length > 0)) return this.evidence.applyCovered(record);
    if (this.#isAhead(record.stamp, wallMs)) return 'ahead';
    if (!this.quotas.mayMerge(record, this.#liveOf)) return 'full';
    if (isFirst) return this.#addFirst(record, wallMs);
    const live = this.#live.records.beforeChange(record.key, record.kept);
    // mutation point: refuse-siblings
    if (isOneTooMany(live, record)) return 'crowded';
    // mutation point: surplus-of-dot
    const surplus = surplusOf(record, ofDot, live);
    sometimes(ofDot.length > 0, 'two records have the same dot');
    if (surplus.includes(record)) return this.#live.passOver(record);
    const { outcome, removed } = this.#accept(record, wallMs);
    if (outcome === 'known') return outcome;
    sometimes(outcome === 'covered', 'a record arrives after its successor');
    if (outcome === 'covered') {
      // Its successor has overtaken it. A hole in the vector would stay for good, and look like lost gossip.
      this.#vector.add(record.dot);
      return this.evidence.applyCovered(record);
    }
    this.#live.add(record, removed);
    always(this.#vector.has(record.dot), 'the version vector has the dot of every live record');
    for (const one of surplus) this.#live.remove(one);
    this.#clock = observe(this.#clock, record.stamp, wallMs);
    return 'fresh';
  }

  /**
   * Collects tombstones that every member has: those of expiries, and those of keys under which nothing else lives.
   *
   * @param stableSerial every member has what was stored at or before it
   * @param beforeMs younger tombstones stay, so that members collect at about the same time
   * @param max the approximate limit per call
   * @returns how many were collected
   */
  collect(stableSerial: number, beforeMs: number, max: number): number {
    return this.#live.collect({ stableSerial, beforeMs, max });
  }

  /**
   * Ends a conflict of too many siblings: writes the winner once more, in place of all of them.
   *
   * @returns null when there are not that many, or the winner's bytes are lost
   */
  resolveConflict(key: string, wallMs: number): SignedRecord | null {
    const live = this.live(key);
    const [winner] = live;
    // mutation point: settle-crowd
    if (winner === undefined || live.length <= SIBLINGS_MAX || !isWhole(winner)) return null;
    const next = tickAfter(this.#clock, live, wallMs, this.#options.aheadMaxMs);
    const stamp = isExpiry(winner) ? expiryStampAfter(winner.stamp) : next;
    this.#incidents.add({ type: 'crowded', key, siblings: live.length - 1 });
    return this.#replace(
      this.#author.contextOf(live),
      { key, value: winner.value, expiresAt: winner.expiresAt, stamp },
      wallMs,
    );
  }

  /** Writes the tombstone that replaces this record and no other one of its key. @returns null when it is gone */
  expire({ id }: Deadline, wallMs: number): SignedRecord | null {
    const record = this.#live.records.recordOrStub(id, 'stub');
    if (record === null) return null;
    const { key, stamp } = record;
    return this.#replace(contextOf([record]), { key, value: null, stamp: expiryStampAfter(stamp) }, wallMs);
  }

  get large(): Pick<LiveRecords['records'], 'hasLarge' | 'largeFrom'> {
    return this.#live.records;
  }

  get deadlines(): LiveRecords['deadlines'] {
    return this.#live.deadlines;
  }

  /**
   * Resets the hybrid clock when stamps are too far ahead: clocks were wrong and are right again, or ours is behind.
   * New stamps continue from the greatest one that is not too far ahead. Stamps that are ahead stay: a write that knows
   * their records replaces them all the same, because contexts decide that.
   *
   * @returns how many own live records have stamps that no peer accepts now
   */
  resetClock(wallMs: number): number {
    let own = 0;
    let clock = STAMP_ZERO;
    for (const { dot, stamp } of this.#live.records.heads()) {
      if (!this.#isAhead(stamp, wallMs)) clock = observe(clock, stamp, 0);
      else if (dot.author === this.#self) own += 1;
    }
    always(!this.#isAhead(clock, wallMs), 'a clock that was reset gives stamps that peers accept');
    this.#clock = clock;
    return own;
  }

  /**
   * Rewrites our own records whose stamps no peer accepts now, oldest first. See restamp.ts.
   *
   * @returns the new records, at most `max`; more may be left unless there are none
   */
  restamp(wallMs: number, max: number): readonly SignedRecord[] {
    const isAhead = (stamp: Stamp): boolean => this.#isAhead(stamp, wallMs);
    const written: SignedRecord[] = [];
    for (const { record, stamp } of toRestamp(this.#live.records, this.#self, isAhead, { wallMs, max })) {
      const { key, value, expiresAt } = record;
      // What the record replaced stays replaced, also for a peer that never accepted it. Its siblings must stay,
      // because no client has decided the conflict.
      const context = isExpiry(record) ? record.context : contextOf([record]);
      const again = this.#author.write({ key, value, expiresAt, stamp }, context, this.#sequence.last + 1);
      sometimes(true, 'a record with a stamp from the future is rewritten');
      this.#sequence.set(again.dot.sequence);
      this.#live.remove(record);
      this.#addOwn(again, wallMs);
      written.push(again);
    }
    return written;
  }

  /** The wall part of the hybrid clock, ms since the epoch. */
  get clockMs(): number {
    return this.#clock.wallMs;
  }

  /** Every dot ever seen here. To be read and sent, not to be changed. */
  get vector(): VersionVector {
    return this.#vector;
  }

  /** The metadata to store besides the records. */
  remembered(seen: VersionVector): Omit<CurrentMetadata, 'members' | 'membersEdition'> {
    const dots = rememberedOf(seen, (author) => this.#live.records.dots.countOf(author));
    return { head: this.#log.head, forgottenMs: this.#live.collected.forgottenMs, ...dots };
  }

  /** The log of the commits before this step. */
  get log(): Pick<AuthorLog, 'head' | 'end'> {
    return this.#log;
  }

  /** The serial of the newest record: every live record was stored at or before it. */
  get lastSerial(): number {
    return this.#live.lastSerial;
  }

  get tombstoneCount(): number {
    return this.#live.tombstoneCount;
  }

  get trie(): TrieView {
    return this.#live.trie;
  }

  root(): Digest {
    return this.#live.trie.root();
  }

  /** The root that the state would have without these live records. */
  rootWithout(records: readonly SignedRecord[]): Digest {
    return this.#live.rootWithout(records);
  }

  /** Keys that belong to the cluster: clients do not see them, and `size` does not count them. */
  get reserved(): ReservedKeys {
    return this.#live.reserved;
  }

  /** Keys that have a value. */
  size(): number {
    return this.#live.keyCount;
  }

  /** Live records, tombstones and siblings included. */
  recordCount(): number {
    return this.#live.records.count;
  }

  /** Live records that lost to another one of their key: conflicts that no write has ended yet. */
  siblingCount(): number {
    return this.#live.records.count - this.#live.records.keyCount;
  }

  /** Null when nothing is known of the key. The winner may be a tombstone. */
  get(key: string): KeyView | null {
    return viewOf(key, this.live(key));
  }

  /**
   * The live records of a key, greatest first. The list never changes, so it can be shown later with `viewOf` and
   * `versionOf`.
   */
  live(key: string, form: Form = 'whole'): readonly SignedRecord[] {
    return form === 'stub' ? this.#liveOf(key) : this.#live.records.live(key);
  }

  /** The version of a key, as clients get it in the ETag; null: the key has no value. */
  versionOf(key: string): string | null {
    return versionOf(this.live(key));
  }

  record(id: RecordId, form: Form = 'whole'): SignedRecord | null {
    return form === 'stub' ? this.#live.records.recordOrStub(id, 'stub') : this.#live.records.record(id);
  }

  /** Those of the vector's dots that have a live record, in its order. @param after continue after this dot */
  liveDots(among: VersionVector, after: Dot | null): Iterable<Dot> {
    return this.#live.records.dots.among(among, after);
  }

  /** Live records that were signed under this dot: one, none, or several of an equivocating author. */
  recordsOf(dot: Dot, form?: Form): readonly SignedRecord[] {
    return this.#live.records.ofDot(dot, form);
  }

  /**
   * Keys that have a value, in the order of their UTF-8 bytes.
   *
   * @param cursor the key to continue after, whether or not it exists; null from the start
   */
  entriesAfter(cursor: string | null, limit: number, areReserved = false): readonly KeyView[] {
    const views: KeyView[] = [];
    for (const key of this.keysIn(cursor === null ? ALL_KEYS : keysBehind(cursor), { areReserved })) {
      if (views.length >= limit) break;
      const view = this.get(key);
      if (view !== null && view.winner.value !== null) views.push(view);
    }
    return views;
  }

  /** Keys with live records, tombstones included. A change ends a walk under way. */
  *keysIn(
    range: KeyRange = ALL_KEYS,
    { isReverse = false, areReserved = false, skipsDeleted = false }: Walk = {},
  ): Iterable<string> {
    const asked = areReserved ? inBoth(range, RESERVED) : range;
    for (const key of this.#live.records.keysIn(asked, isReverse, skipsDeleted))
      if (isReserved(key) === areReserved) yield key;
  }

  /** Whether the key has a value; reads none. */
  hasValue(key: string): boolean {
    return this.#live.records.hasValue(key);
  }

  /**
   * What changed since the last call; null when nothing did.
   *
   * @param isDue something besides the records changed, so the clock and the sequence are returned in any case
   */
  drainChanges(isDue = false): Changes | null {
    this.seal();
    forgetHoles(this.#vector, this.#live.records);
    const sequence = this.#sequence.last;
    always(sequence >= this.#sequenceTaken, 'the stored sequence never goes back');
    if (!this.#live.hasChanged && sequence === this.#sequenceTaken && !isDue) return null;
    this.#sequenceTaken = sequence;
    const { wallMs, counter } = this.#clock;
    return { ...this.#live.drainChanges(), commits: this.#log.drain(), sequence, wallMs, counter };
  }

  /** The incidents found since the last call. */
  drainIncidents(): readonly Incident[] {
    // The evidence of an equivocation needs the seals of both records.
    if (!this.#incidents.isEmpty) this.seal();
    return this.#incidents.drain();
  }

  /** Makes a commit of all that was written since the last one. No other node may see a record before that. */
  seal(): void {
    if (this.#drafts.length === 0) return;
    this.#log.seal(this.#drafts);
    this.#drafts = [];
    this.#live.sealed();
  }

  #addFirst(record: ReceivedRecord, wallMs: number): 'fresh' {
    this.#sequence.learnFrom(record, wallMs);
    this.#vector.add(record.dot);
    this.#live.addFirst(record);
    this.#clock = observe(this.#clock, record.stamp, wallMs);
    return 'fresh';
  }

  /** Decides whether a record lives. @returns also what it replaces */
  #accept(
    record: SignedRecord,
    wallMs: number | null,
    isOwn = false,
  ): { readonly outcome: 'fresh' | 'known' | 'covered'; readonly removed: readonly SignedRecord[] } {
    this.#sequence.learnFrom(record, wallMs ?? 0);
    const live = this.#liveOf(record.key);
    const merged = mergeKey(live, record);
    if (merged.outcome !== 'fresh') return merged;
    if (this.#vector.has(record.dot)) this.#incidents.look(record, this.recordsOf(record.dot));
    this.#vector.add(record.dot);
    // Records that came while clocks were ahead have greater stamps than any current write. That is no reason to keep
    // them beside a write that replaces them.
    let removed = merged.removed;
    for (const one of live)
      if (wallMs !== null && this.#isAhead(one.stamp, wallMs) && knows(record, one))
        removed = [...removed, one];
    if (!isOwn) this.#incidents.lookAtRemoved(record, removed);
    return removed === merged.removed ? merged : { ...merged, removed };
  }

  /** A local write that no client asked for. */
  #replace(context: readonly DotRange[], fields: Fields, wallMs: number): SignedRecord {
    const record = this.#author.write(fields, context, this.#sequence.last + 1);
    this.#sequence.set(record.dot.sequence);
    this.#clock = observe(this.#clock, record.stamp, 0);
    this.#addOwn(record, wallMs);
    return record;
  }

  #addOwn(record: DraftRecord, wallMs: number): void {
    always(record.dot.author === this.#self, 'a node signs only in its own name');
    always(!this.#vector.has(record.dot), 'an author never uses a sequence twice');
    const { outcome, removed } = this.#accept(record, wallMs, true);
    this.#drafts.push(record);
    if (outcome === 'fresh') this.#live.addDraft(record, removed);
  }

  #isAhead(stamp: Stamp, wallMs: number): boolean {
    return isTooFarAhead(stamp, wallMs, this.#options.aheadMaxMs);
  }
}
