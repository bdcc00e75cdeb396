/**
 * The live records of a replica and everything that follows from them: the Merkle trie, the number of keys, the
 * tombstones, the deadlines, and what the store must be told. The replica decides which records are live; this class
 * keeps all indexes consistent.
 */
import { always, sometimes } from '../assertions.ts';
import type { CooperativeTask } from '../cooperative-task.ts';
import type { Digest, NodeId, RecordId } from '../ids.ts';
import { Deadlines } from './deadlines.ts';
import { isExpiry } from './expiry.ts';
import { withoutBody } from './former-record.ts';
import { CollectedTombstones } from './collected-tombstones.ts';
import { surplusOf } from './incidents.ts';
import { collectedForm, KeptRecord, PATH_AT } from './kept-record.ts';
import { hasValue } from './key-view.ts';
import { LOADED_PIECE_RECORDS } from './options.ts';
import type { Bodies } from './memory/bodies.ts';
import { MerkleTrie } from './memory/merkle-trie.ts';
import type { FindShared } from './memory/packed-records.ts';
import { RecordStore } from './memory/record-store.ts';
import { TrieLoad } from './memory/trie-load.ts';
import { covers, hidesValue, isCovered, SIBLINGS_MAX } from './merge.ts';
import type { TrieView } from './merkle.ts';
import { PendingChanges, type RecordChanges } from './pending-changes.ts';
import type { ReceivedRecord } from './received-record.ts';
import type { DraftRecord, SignedRecord } from './record.ts';
import { isReserved, ReservedKeys } from './reserved.ts';
import { Tombstones, type CollectLimits } from './tombstones.ts';
import type { StoredDraft, StoredRecord } from './write.ts';

/** A record to load, as the store keeps it; the bytes are valid until the next record. */
export interface LoadedRecord {
  readonly serial: number;
  /** see `keptForm` */
  readonly bytes: Uint8Array;
}

export interface LiveRecordsModules {
  readonly self: NodeId;
  /** known only to this node; see `Fingerprinter` */
  readonly secret: Uint8Array;
  readonly sharedRecords: FindShared | null;
  readonly bodies: Bodies;
  /** Collected tombstones that are kept at most. Default: see `CollectedTombstones`. */
  readonly collectedMax?: number;
}

const NO_RECORDS: readonly SignedRecord[] = [];

/** The read-only part of `RecordStore`. */
type Records = Pick<
  RecordStore,
  | 'beforeChange'
  | 'bytes'
  | 'costOf'
  | 'count'
  | 'dots'
  | 'has'
  | 'hasLarge'
  | 'hasValue'
  | 'heads'
  | 'holds'
  | 'keyCount'
  | 'keysIn'
  | 'largeFrom'
  | 'live'
  | 'ofDot'
  | 'record'
  | 'recordOrStub'
  | 'reservedBytes'
  | 'serialOf'
  | 'storeBytes'
  | 'tombstoneBytes'
>;

/** Adds and removes live records, and updates the trie and all other indexes with them. */
export class LiveRecords {
  readonly #self: NodeId;
  readonly #bodies: Bodies;
  readonly #store: RecordStore;
  readonly #trie = new MerkleTrie();
  readonly #tombstones = new Tombstones();
  readonly #changes = new PendingChanges();
  readonly #isLarge = ({ bytes }: SignedRecord): boolean => this.#bodies.belongsOnDisk(bytes, 0);
  readonly collected: CollectedTombstones;
  readonly reserved = new ReservedKeys();
  /** of the records that this node wrote, and of all others */
  readonly deadlines = { own: new Deadlines(), others: new Deadlines() } as const;
  #keyCount = 0;
  #lastSerial = 0;

  constructor(modules: LiveRecordsModules) {
    const { secret, sharedRecords, bodies, collectedMax } = modules;
    this.#self = modules.self;
    this.#bodies = bodies;
    this.#store = new RecordStore(secret, sharedRecords, bodies);
    this.collected = new CollectedTombstones(secret, collectedMax);
  }

  get records(): Records {
    return this.#store;
  }

  get trie(): TrieView {
    return this.#trie;
  }

  rootWithout(records: readonly SignedRecord[]): Digest {
    const rootWith = (isKept: (id: RecordId) => boolean): Digest => {
      for (const { key } of records) {
        const ids = this.#store.beforeChange(key).map(({ id }) => id);
        this.#trie.set(this.#store.path(key), ids.filter(isKept));
      }
      return this.#trie.root();
    };
    const omitted = new Set(records.map(({ id }) => id));
    const root = rootWith((id) => !omitted.has(id));
    rootWith(() => true);
    return root;
  }

  get tombstoneCount(): number {
    return this.#tombstones.count;
  }

  /** Keys that have a value and belong to clients. */
  get keyCount(): number {
    return this.#keyCount - this.reserved.size;
  }

  /** Number under which the newest record is stored. */
  get lastSerial(): number {
    return this.#lastSerial;
  }

  get hasChanged(): boolean {
    return !this.#changes.isEmpty;
  }

  drainChanges(): RecordChanges {
    const { count, keyCount } = this.#store;
    always(this.#trie.size === keyCount, 'the Merkle trie has one entry for each key with live records');
    always(keyCount <= count, 'every indexed key has a live record');
    always(
      this.keyCount >= 0 && this.#keyCount <= keyCount,
      'only keys with live records count as having a value',
    );
    const values = count - this.#tombstones.count;
    always(this.#keyCount <= values, 'the index of tombstones has only live tombstones');
    always(
      this.deadlines.own.count + this.deadlines.others.count <= values,
      'only live values have a deadline',
    );
    return this.#changes.drain();
  }

  /** Adds a record that the store does not have yet. @param removed what it replaces */
  add(record: SignedRecord, removed: readonly SignedRecord[]): void {
    this.#add({ serial: this.#lastSerial + 1, record }, removed, null);
  }

  /** Whether this record is certainly the first of its key here. Always false unless it came in a message. */
  isFirst(record: SignedRecord): record is ReceivedRecord {
    return record.kept !== undefined && this.#store.lacks(record.kept, PATH_AT);
  }

  /** Like `add`, for a record that passed `isFirst`: nothing is looked up, nothing is hashed. */
  addFirst(record: ReceivedRecord): void {
    const { kept, key, value } = record;
    this.#lastSerial += 1;
    const serial = this.#lastSerial;
    this.#changes.recordBefore(key, NO_RECORDS);
    this.#dropCollectedOf(record);
    this.#store.putFirst(serial, record);
    this.#trie.setIn(kept, PATH_AT);
    if (value === null) this.#tombstones.add(serial, record);
    else this.#trackDeadline(record);
    this.#count(isReserved(key) ? key : null, false, value !== null);
    this.#changes.put({ serial, record });
  }

  /** Like `add`, for a local record whose seal comes at the end of the step. */
  addDraft(record: DraftRecord, removed: readonly SignedRecord[]): void {
    const draft: StoredDraft = { serial: this.#lastSerial + 1, record };
    this.#add(draft, removed, draft);
  }

  /** Stores the bytes of a live record again if they were lost. */
  heal(record: SignedRecord): void {
    // Every known record that a member sends comes here, so the usual case must not cost a lookup.
    const serial = this.#bodies.lostCount === 0 ? null : this.#store.serialOf(record.id);
    if (serial !== null && this.#bodies.heal(serial, record))
      this.#changes.put({ serial, record, isRepair: true });
  }

  remove(record: SignedRecord): void {
    const before = this.#store.beforeChange(record.key);
    this.#recordBefore(record.key, before);
    this.#forget(record.id);
    this.#reindex(record.key, before);
  }

  /** Removes what a record replaces without adding it, so that this node agrees with those that took it earlier. */
  passOver(record: SignedRecord): 'covered' {
    for (const one of this.#store.beforeChange(record.key)) if (isCovered(one, record)) this.remove(one);
    return 'covered';
  }

  /** Collects a tombstone: it is no longer live, but still kept; see `CollectedTombstones`. */
  markCollected(tombstone: SignedRecord): void {
    always(tombstone.value === null, 'only tombstones are collected');
    this.remove(tombstone);
    this.#lastSerial += 1;
    this.collected.add(this.#lastSerial, tombstone);
    this.#changes.put({ serial: this.#lastSerial, record: collectedForm(tombstone) });
    for (const serial of this.collected.forgetOf(tombstone.key)) this.#changes.remove(serial);
    for (const serial of this.collected.forget()) this.#changes.remove(serial);
  }

  /** Drops a record that was replaced on another node. */
  pruneReplaced(record: SignedRecord): void {
    if (record.value === null) this.markCollected(record);
    else this.remove(record);
  }

  /** Makes a collected tombstone live again, because a member still has the value that it replaced. */
  restore(tombstone: SignedRecord): void {
    sometimes(true, 'a collected tombstone is revived');
    this.#dropCollected(tombstone);
    const surplus = surplusOf(tombstone, this.#store.ofDot(tombstone.dot), NO_RECORDS);
    this.add(tombstone, []);
    for (const record of surplus) if (record !== tombstone) this.remove(record);
    this.#trim(tombstone.key);
  }

  /** Applies the limit of `surplusOf` to a reserved key whose record came without a merge. */
  #trim(key: string): void {
    if (isReserved(key))
      for (const surplus of this.#store.live(key).slice(SIBLINGS_MAX)) this.remove(surplus);
  }

  /** Drops the key's collected tombstones that this record covers, together with all they replaced. */
  #dropCollectedOf(record: SignedRecord): void {
    for (const tombstone of this.collected.of(record.key))
      if (covers(record, tombstone)) this.#dropCollected(tombstone);
  }

  #dropCollected({ id }: SignedRecord): void {
    const serial = this.collected.remove(id);
    if (serial !== null) this.#changes.remove(serial);
  }

  /** See `Tombstones`. */
  collect(limits: CollectLimits): number {
    return this.#tombstones.collect(limits, this.#lastSerial, (id) => {
      const record = this.#store.record(id);
      const live = record === null ? [] : this.#store.beforeChange(record.key);
      const isStable = ({ id: other }: SignedRecord): boolean =>
        (this.#store.serialOf(other) ?? Infinity) <= limits.stableSerial;
      const isOver = live.every((one) => one.value === null && isStable(one));
      // The tombstone of an expiry need not stay beside siblings. But if it names one, `Evidence` would revive it.
      const mayGoAlone = (one: SignedRecord): boolean => isExpiry(one) && !hidesValue(one, live);
      const gone = isOver ? live : live.filter((one) => mayGoAlone(one) && isStable(one));
      always(!gone.some((one) => hidesValue(one, live)), 'a tombstone that hides a value is not collected');
      sometimes(gone.length > 0, 'a tombstone is collected');
      sometimes(
        live.some(({ value }) => value !== null),
        'a tombstone that is due conflicts with a value',
      );
      for (const one of gone) this.markCollected(one);
      if (record !== null && !mayGoAlone(record) && live.some(({ value }) => value !== null))
        this.#tombstones.hold(this.#store.serialOf(id) ?? 0);
      return gone.length;
    });
  }

  /** All drafts have their seals now. */
  sealed(): void {
    this.#store.sealed();
  }

  /**
   * Loads what the store kept, in pieces, before anything else.
   *
   * @param loaded called for each record, whose bytes are valid until the next one
   * @param accept decides on a record beyond the first of its key. It returns what that replaces; null: it is not live
   */
  *loading(
    records: Iterable<LoadedRecord>,
    loaded: (record: KeptRecord) => void,
    accept: (record: SignedRecord) => readonly SignedRecord[] | null,
  ): CooperativeTask<void> {
    const trie = new TrieLoad(this.#trie);
    let count = 0;
    for (const { serial, bytes } of records) {
      const kept = new KeptRecord(bytes);
      const tombstone = kept.collectedForm;
      if (tombstone === null) this.#load(serial, kept, trie);
      else this.#loadCollected(serial, tombstone);
      loaded(kept);
      count += 1;
      if (count % LOADED_PIECE_RECORDS === 0) yield;
    }
    const left = yield* this.#store.loaded();
    yield* trie.finishing();
    for (const stored of left) {
      this.#reload(stored, accept(stored.record));
      // All that was loaded is durable: no reader needs to know the earlier records.
      this.#changes.forgetBefore();
      count += 1;
      if (count % LOADED_PIECE_RECORDS === 0) yield;
    }
  }

  /** Adds a record as a sibling, after `#load` took it for its key's only one. @param removed see `loading` */
  #reload(stored: StoredRecord, removed: readonly SignedRecord[] | null): void {
    const { serial, record } = stored;
    this.#tombstones.removed(serial);
    this.#dropDeadline(record.id);
    this.#keyCount -= Number(record.value !== null);
    if (removed === null) return this.#changes.remove(serial);
    this.#put(stored, removed, null);
    this.#trim(record.key);
  }

  #loadCollected(serial: number, tombstone: SignedRecord): void {
    this.#lastSerial = Math.max(this.#lastSerial, serial);
    this.collected.add(serial, tombstone);
  }

  #load(serial: number, kept: KeptRecord, trie: TrieLoad): void {
    this.#lastSerial = Math.max(this.#lastSerial, serial);
    if (kept.isTombstone) this.#tombstones.add(serial, kept);
    else this.#trackDeadline(kept);
    this.#count(kept.reservedKey, false, !kept.isTombstone);
    trie.add(kept.bytes, PATH_AT);
    this.#store.load(serial, kept);
  }

  #add(stored: StoredRecord, removed: readonly SignedRecord[], draft: StoredDraft | null): void {
    const { serial, record } = stored;
    this.#put(stored, removed, draft);
    // mutation point: write-record
    this.#changes.put({ serial, record });
  }

  #put(stored: StoredRecord, removed: readonly SignedRecord[], draft: StoredDraft | null): void {
    const { serial, record } = stored;
    const before = this.#store.beforeChange(record.key);
    this.#recordBefore(record.key, before);
    this.#lastSerial = Math.max(this.#lastSerial, serial);
    const only = before.length === 1 ? removed[0] : undefined;
    if (only === undefined) this.#store.put(serial, record);
    else this.#forgetSerial(only.id, this.#store.replace(only, stored));
    if (draft !== null) this.#store.markDraft(draft);
    if (record.value === null) this.#tombstones.add(serial, record);
    else this.#trackDeadline(record);
    // mutation point: remove-replaced
    if (only === undefined) for (const gone of removed) this.#forget(gone.id);
    this.#dropCollectedOf(record);
    this.#reindex(record.key, before);
  }

  /** Call it before the key changes. Large records are noted without their bodies. */
  #recordBefore(key: string, live: readonly SignedRecord[]): void {
    if (!live.some(this.#isLarge)) return this.#changes.recordBefore(key, live);
    const former = live.map((record) => {
      const serial = this.#isLarge(record) ? this.#store.serialOf(record.id) : null;
      return serial === null ? record : withoutBody(record, serial, this.#bodies);
    });
    this.#changes.recordBefore(key, former);
  }

  #forget(id: RecordId): void {
    const serial = this.#store.remove(id);
    if (serial !== null) this.#forgetSerial(id, serial);
  }

  /** A record has left the `RecordStore`. */
  #forgetSerial(id: RecordId, serial: number): void {
    this.#tombstones.removed(serial);
    this.#dropDeadline(id);
    this.#changes.remove(serial);
  }

  /**
   * Reserved keys never expire: only their owner may write the tombstone. No record expires before its stamp, so the
   * stamp of the tombstone is never ahead.
   */
  #trackDeadline(record: Pick<SignedRecord, 'id' | 'key' | 'dot' | 'stamp' | 'expiresAt'>): void {
    const { expiresAt } = record;
    if (expiresAt === undefined) return;
    const { id, key, dot, stamp } = record;
    if (isReserved(key)) return;
    const deadlines = dot.author === this.#self ? this.deadlines.own : this.deadlines.others;
    deadlines.add({ id, atMs: Math.max(expiresAt, stamp.wallMs + 1) });
  }

  #dropDeadline(id: RecordId): void {
    this.deadlines.own.remove(id);
    this.deadlines.others.remove(id);
  }

  /** Updates the trie and the number of keys. @param before the key's previous live records */
  #reindex(key: string, before: readonly SignedRecord[]): void {
    const live = this.#store.beforeChange(key);
    sometimes(live.length > 2, 'three writes to one key conflict');
    if (before.length > 1)
      for (const { id, value } of live)
        if (value === null) this.#tombstones.release(this.#store.serialOf(id) ?? 0);
    this.#trie.set(
      this.#store.path(key),
      live.map(({ id }) => id),
    );
    this.#count(isReserved(key) ? key : null, hasValue(before), hasValue(live));
  }

  /** A key got a value, lost it, or neither. @param reserved the key, if it belongs to the cluster */
  #count(reserved: string | null, had: boolean, has: boolean): void {
    this.#keyCount += Number(has) - Number(had);
    if (reserved !== null) this.reserved.set(reserved, has);
  }
}
