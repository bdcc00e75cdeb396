/**
 * A disk that keeps only synced data. A sync takes time, and writes that arrive meanwhile form the next group (group
 * commit, as in the node). A crash loses that next group. The group being synced may or may not survive.
 */
import type { Effect } from '../node/protocol/inputs-effects.ts';
import type { Kept } from '../node/protocol/defaults.ts';
import type { RecordId } from '../node/protocol/ids.ts';
import { decodeMetadata, encodeMetadata, type ReplicaMetadata } from '../node/protocol/state/metadata.ts';
import { isCollected } from '../node/protocol/state/kept-record.ts';
import type { VerifiedRecord } from '../node/protocol/state/record.ts';

type Persist = Effect & { readonly type: 'persist' };

/** The durable contents of a disk. Also used as a backup. */
export interface DiskImage {
  readonly records: ReadonlyMap<number, VerifiedRecord>;
  readonly meta: Kept | null;
}

/** One group commit: the writes that become durable together, and the effects that wait for them. */
interface Group {
  readonly persists: Persist[];
  metadata: ReplicaMetadata | null;
  readonly waiting: Effect[];
}

export interface DiskModules {
  /** what the node knows beside its records, as of its last step */
  readonly metadata: () => ReplicaMetadata;
  /** begins a sync; `done` is called when the data is durable */
  readonly sync: (done: () => void) => void;
  /** reports the records that a flush added and removed, once it is durable */
  readonly durable: (put: readonly VerifiedRecord[], removed: readonly VerifiedRecord[]) => void;
  /** performs an effect that waited for a flush */
  readonly perform: (effect: Effect) => void;
}

interface Applied {
  readonly put: readonly VerifiedRecord[];
  readonly removed: readonly VerifiedRecord[];
}

/** A simulated store with group commit, which loses unsynced writes in a crash. */
export class Disk {
  readonly #modules: DiskModules;
  #records = new Map<number, VerifiedRecord>();
  #ids = new Map<RecordId, number>();
  /** collected tombstones, which are not live */
  #collected = new Map<number, VerifiedRecord>();
  /** encoded only when somebody reads it */
  #meta: (Omit<Kept, 'metadata'> & { readonly metadata: ReplicaMetadata | null }) | null = null;
  #checksum = 0n;
  #gathering: Group | null = null;
  #flushing: Group | null = null;

  constructor(modules: DiskModules) {
    this.#modules = modules;
  }

  get image(): DiskImage {
    return { records: new Map([...this.#records, ...this.#collected]), meta: this.#kept() };
  }

  /** Whether no write is waiting to become durable. */
  get isIdle(): boolean {
    return this.#flushing === null && this.#gathering === null;
  }

  /** Whether this record is durable and live. */
  has(id: RecordId): boolean {
    return this.#ids.has(id);
  }

  /** How many records are durable and live. */
  get size(): number {
    return this.#records.size;
  }

  /** Like `size`, but counts each record id once. */
  get idCount(): number {
    return this.#ids.size;
  }

  /** Stands for the set of durable live records, and shares no code with the Merkle trie. */
  get checksum(): bigint {
    return this.#checksum;
  }

  /** Ids of all durable live records. */
  ids(): Iterable<RecordId> {
    return this.#ids.keys();
  }

  /** Durable live records. */
  records(): Iterable<VerifiedRecord> {
    return this.#records.values();
  }

  record(id: RecordId): VerifiedRecord | null {
    const serial = this.#ids.get(id);
    return serial === undefined ? null : (this.#records.get(serial) ?? null);
  }

  persist(effect: Persist): void {
    this.#gathering ??= { persists: [], metadata: null, waiting: [] };
    this.#gathering.persists.push(effect);
    this.#begin();
  }

  /** Performs an effect once everything that came before it is durable: at once when nothing waits. */
  afterDurable(effect: Effect): void {
    const group = this.#gathering ?? this.#flushing;
    if (group === null) this.#modules.perform(effect);
    else group.waiting.push(effect);
  }

  /**
   * @param keepsSyncing whether the interrupted sync still reached the disk
   * @returns the records that this sync added and removed
   */
  crash(keepsSyncing: boolean): Applied {
    const group = this.#flushing;
    this.#flushing = null;
    this.#gathering = null;
    return group !== null && keepsSyncing ? this.#apply(group) : { put: [], removed: [] };
  }

  backup(): DiskImage {
    return this.image;
  }

  restore({ records, meta }: DiskImage): void {
    const all = [...records];
    this.#records = new Map(all.filter(([, { bytes }]) => !isCollected(bytes)));
    this.#collected = new Map(all.filter(([, { bytes }]) => isCollected(bytes)));
    this.#ids = new Map([...this.#records].map(([serial, { id }]) => [id, serial]));
    this.#checksum = [...this.#ids.keys()].reduce((sum, id) => sum ^ numberOf(id), 0n);
    const metadata = meta?.metadata ?? null;
    this.#meta = meta && { ...meta, metadata: metadata && decodeMetadata(metadata) };
  }

  #kept(): Kept | null {
    const metadata = this.#meta?.metadata ?? null;
    return this.#meta && { ...this.#meta, metadata: metadata && encodeMetadata(metadata) };
  }

  #begin(): void {
    const group = this.#gathering;
    if (group === null || this.#flushing !== null) return;
    this.#gathering = null;
    this.#flushing = group;
    group.metadata = this.#modules.metadata();
    this.#modules.sync(() => {
      if (this.#flushing !== group) return;
      const { put, removed } = this.#apply(group);
      this.#flushing = null;
      this.#modules.durable(put, removed);
      for (const effect of group.waiting) this.#modules.perform(effect);
      this.#begin();
    });
  }

  #apply({ persists, metadata }: Group): Applied {
    const all: VerifiedRecord[] = [];
    const removed: VerifiedRecord[] = [];
    for (const { put, remove, sequence, wallMs, counter } of persists) {
      for (const { serial, record } of put) {
        // The core persists only records that were verified on arrival.
        const own = record as VerifiedRecord;
        if (isCollected(own.bytes)) {
          this.#collected.set(serial, own);
          continue;
        }
        this.#records.set(serial, own);
        if (!this.#ids.has(own.id)) this.#checksum ^= numberOf(own.id);
        this.#ids.set(own.id, serial);
        all.push(own);
      }
      for (const serial of remove) {
        const gone = this.#remove(serial);
        if (gone !== null) removed.push(gone);
      }
      this.#meta = { sequence, wallMs, counter, metadata };
    }
    return { put: all, removed };
  }

  #remove(serial: number): VerifiedRecord | null {
    const record = this.#records.get(serial);
    this.#collected.delete(serial);
    if (record === undefined) return null;
    this.#records.delete(serial);
    if (this.#ids.get(record.id) === serial && this.#ids.delete(record.id))
      this.#checksum ^= numberOf(record.id);
    return record;
  }
}

function numberOf(id: RecordId): bigint {
  return BigInt(`0x${id.slice(0, 16)}`);
}
