/**
 * Implements `aethel salvage`, which merges what is left of damaged stores (the nodes' databases), and any backups,
 * into one state. The records are merged by the same rules as in a running node, so a delete or a newer version from
 * any source wins. To save memory, large values stay in their store's file until the result is written.
 *
 * @see docs/adr/0019-storage.md
 */
import { randomBytes } from 'node:crypto';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { STORED_RECORD_OFFSET } from '../protocol/state/stored-form.ts';
import { RecordBodies } from '../protocol/state/memory/record-bodies.ts';
import type { VerifiedRecord } from '../protocol/state/record.ts';
import type { ReplicaHistory } from '../protocol/state/replacement-checker.ts';
import { Replica, REPLICA_DEFAULTS } from '../protocol/state/replica.ts';
import { createIdentityFromSeed, SEED_BYTES } from '../protocol/state/signature.ts';
import { writeBackup } from '../runtime/backup.ts';
import type { OpenedBackup } from './damaged-backup.ts';
import { Provenance, type SalvageSource, type UncertainValues } from './provenance.ts';
import type { LocatedRecord, StoreFile } from './store-file.ts';

/**
 * A merge refuses records whose timestamps are too far ahead of the current time. Passing this value as the current
 * time turns that check off. That is safe, because a node has already accepted each of the records.
 */
const FAR_FUTURE_MS = 2 ** 47;

/** The merge yields to the event loop after this many records, so that the command notices Ctrl-C. */
const RECORDS_BETWEEN_YIELDS = 1_000;

/** The place in a store file where a record with a large value can be read again. */
interface RecordLocation {
  readonly file: StoreFile;
  readonly offset: number;
  readonly sizeBytes: number;
}

/**
 * Builds the merged state. Add all stores and backups first, and then call `addStrayRecords`. A stray record is one
 * that lies in a store's file, but is not part of the intact database.
 */
export class Salvage {
  /** A key pair that exists only for this run. It signs the Merkle root of the resulting backup. */
  readonly #identity = createIdentityFromSeed(randomBytes(SEED_BYTES));
  /** The locations of the large records, by the serial number that each record has in `state`. */
  readonly #largeRecordLocations = new Map<number, RecordLocation>();
  /** Loads a large record from its store file when `state` needs the value. */
  readonly #bodies = new RecordBodies({
    read: (serial) => {
      const location = this.#largeRecordLocations.get(serial);
      if (location === undefined) return null;
      return location.file.read(location.offset, location.sizeBytes);
    },
  });
  readonly state = new Replica(
    { self: this.#identity.id, sign: (bytes) => this.#identity.sign(bytes), bodies: this.#bodies },
    REPLICA_DEFAULTS,
  );
  /** Tracks which source each record came from. */
  readonly #provenance = new Provenance();
  readonly #sourcesByStore = new Map<StoreFile, SalvageSource>();
  /** The histories of the intact backups. They are added last, so that the order of the sources does not matter. */
  readonly #histories: ReplicaHistory[] = [];
  #mergedRecordCount = 0;

  async addBackup(path: string, { records, note, history }: OpenedBackup): Promise<void> {
    const source = this.#provenance.addSource(path, 'backup');
    // The signed note at the end of a backup states which node made the backup, and when.
    if (note !== null) {
      source.nodes.add(note.peerId);
      source.latestTimeMs = note.timestamp;
    }

    for await (const record of records) {
      this.#provenance.addRecord(source, record, 'intact');
      await this.#mergeRecord(record);
    }
    if (history !== null) this.#histories.push(history);
  }

  /** Merges the records in the intact part of a store. */
  async addStore(file: StoreFile): Promise<void> {
    const source = this.#provenance.addSource(file.path, 'store');
    this.#sourcesByStore.set(file, source);

    for (const storedRecord of file.readReachableRecords()) {
      this.#provenance.addRecord(source, storedRecord.record, 'intact');
      await this.#mergeStoredRecord(file, storedRecord);
    }
    source.latestTimeMs = Math.max(source.latestTimeMs, file.latestTimeMs);
  }

  /** Searches the free and damaged pages of all stores for further records, and merges them. */
  async addStrayRecords(): Promise<void> {
    for (const [file, source] of this.#sourcesByStore) {
      for (const batch of file.scanForStrayRecords()) {
        for (const storedRecord of batch) {
          this.#provenance.addRecord(source, storedRecord.record, 'stray');
          await this.#mergeStoredRecord(file, storedRecord);
        }
        await yieldToEventLoop();
      }
    }
  }

  /** Returns the paths of the sources, in one group for each cluster. */
  groupByCluster(): readonly (readonly string[])[] {
    return this.#provenance.groupByCluster();
  }

  /** Finds the salvaged values and members that may be out of date. */
  findUncertainValues(): UncertainValues {
    return this.#provenance.findUncertainValues(this.state);
  }

  /** Yields the bytes of a backup of the merged state. */
  createBackup(): AsyncGenerator<Uint8Array, void, undefined> {
    for (const history of this.#histories) this.state.addHistory(history);

    // `writeBackup` expects the driver of a running node. This stub reports that the state is on disk and never
    // changes.
    const driver = {
      failure: null,
      getNow: () => ({ wallMs: Date.now(), monotonicMs: 0 }),
      onChange: () => doNothing,
      waitForFlush: () => true,
    };
    // A running node pauses during a backup to serve its clients. This clock ends each pause at once.
    const clock = {
      setTimer: (_delayMs: number, callback: () => void): (() => void) => {
        setImmediate(callback);
        return doNothing;
      },
    };

    // `writeBackup` can resume an interrupted backup, and then omits the records that the reader already has.
    const noReceivedRecords = new Map();
    return writeBackup({ driver, state: this.state, identity: this.#identity, clock }, noReceivedRecords);
  }

  /** Merges a record of a store. If its value is too large to stay in memory, remembers where to read it again. */
  async #mergeStoredRecord(file: StoreFile, storedRecord: LocatedRecord): Promise<void> {
    const { record } = storedRecord;
    const isNew = await this.#mergeRecord(record);
    const recordStartOffset = 0;
    if (isNew && this.#bodies.isBodyKeptOnDisk(record.bytes, recordStartOffset)) {
      const location = {
        file,
        offset: storedRecord.offset,
        // In the file, a header of `STORED_RECORD_OFFSET` bytes precedes the record's own bytes.
        sizeBytes: STORED_RECORD_OFFSET + record.bytes.length,
      };
      // The record has just been merged, so it has the latest serial number.
      this.#largeRecordLocations.set(this.state.lastSerial, location);
    }
  }

  /** Merges a record, and returns whether the record is part of the state now and was not before. */
  async #mergeRecord(record: VerifiedRecord): Promise<boolean> {
    this.#mergedRecordCount += 1;
    if (this.#mergedRecordCount % RECORDS_BETWEEN_YIELDS === 0) {
      this.#forgetReplacedRecords();
      await yieldToEventLoop();
    }
    return this.state.merge(record, FAR_FUTURE_MS) === 'fresh';
  }

  /**
   * Drops the locations of the records that newer records have replaced. Draining the changes also frees their memory.
   */
  #forgetReplacedRecords(): void {
    const removedSerials = this.state.drainChanges()?.remove ?? [];
    for (const serial of removedSerials) this.#largeRecordLocations.delete(serial);
  }
}

/** Serves as the function that cancels a timer or a subscription where there is nothing to cancel. */
function doNothing(): void {}
