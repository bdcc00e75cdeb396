/**
 * Merges what is left of damaged stores, and any backups, into one state (ADR 19). The records merge as in a node, so a
 * tombstone or a newer version from any source wins. Large values of a store stay on its disk until they are written.
 */
import { randomBytes } from 'node:crypto';
import { setImmediate as turn } from 'node:timers/promises';
import { RECORD_AT } from '../protocol/state/kept-record.ts';
import { Bodies } from '../protocol/state/memory/bodies.ts';
import type { VerifiedRecord } from '../protocol/state/record.ts';
import { Replica, REPLICA_DEFAULTS } from '../protocol/state/replica.ts';
import { identityFromSeed, SEED_BYTES } from '../protocol/state/signature.ts';
import { writeBackup } from '../runtime/backup.ts';
import type { OpenedBackup } from './damaged-backup.ts';
import { Provenance, type SalvageSource, type UncertainValues } from './provenance.ts';
import type { Found, StoreFile } from './store-file.ts';

/** No stamp is too far ahead of this clock: a node has accepted each record before. */
const NEVER_MS = 2 ** 47;
/** Records between two turns of the event loop, in which Ctrl-C is noticed. */
const PIECE_RECORDS = 1_000;

/** The merged state. Add all sources, and only then the strays of the stores. */
export class Salvage {
  /** A key that exists only for this run signs the root. */
  readonly #identity = identityFromSeed(randomBytes(SEED_BYTES));
  /** by serial of the replica */
  readonly #large = new Map<
    number,
    { readonly file: StoreFile; readonly at: number; readonly bytes: number }
  >();
  readonly #bodies = new Bodies({
    read: (serial) => {
      const place = this.#large.get(serial);
      return place?.file.read(place.at, place.bytes) ?? null;
    },
  });
  readonly state = new Replica(
    { self: this.#identity.id, sign: (bytes) => this.#identity.sign(bytes), bodies: this.#bodies },
    REPLICA_DEFAULTS,
  );
  readonly #provenance = new Provenance();
  readonly #stores = new Map<StoreFile, SalvageSource>();
  #merged = 0;

  async addBackup(path: string, { records, note }: OpenedBackup): Promise<void> {
    const source = this.#provenance.addSource(path, 'backup');
    if (note !== null) {
      source.nodes.add(note.peerId);
      source.untilMs = note.timestamp;
    }

    for await (const record of records) {
      this.#provenance.addRecord(source, record, 'intact');
      await this.#merge(record);
    }
  }

  async addStore(file: StoreFile): Promise<void> {
    const source = this.#provenance.addSource(file.path, 'store');
    this.#stores.set(file, source);
    for (const found of file.reachable()) {
      this.#provenance.addRecord(source, found.record, 'intact');
      await this.#mergeFrom(file, found);
    }
    source.untilMs = Math.max(source.untilMs, file.untilMs);
  }

  /** Searches the free and damaged pages of all stores. */
  async addStrays(): Promise<void> {
    for (const [file, source] of this.#stores) {
      for (const window of file.strays()) {
        for (const found of window) {
          this.#provenance.addRecord(source, found.record, 'stray');
          await this.#mergeFrom(file, found);
        }
        await turn();
      }
    }
  }

  /** Returns the paths of the sources, in one group for each cluster. */
  groupByCluster(): readonly (readonly string[])[] {
    return this.#provenance.groupByCluster();
  }

  findUncertainValues(): UncertainValues {
    return this.#provenance.findUncertainValues(this.state);
  }

  /** The bytes of the backup. */
  backup(): AsyncGenerator<Uint8Array, void, undefined> {
    const now = () => ({ wallMs: Date.now(), monotonicMs: 0 });
    const driver = { failure: null, now, onChange: () => () => undefined, flushed: () => true };
    const after = (_ms: number, run: () => void): (() => void) => {
      setImmediate(run);
      return () => undefined;
    };
    return writeBackup({ driver, state: this.state, identity: this.#identity, clock: { after } }, new Map());
  }

  async #mergeFrom(file: StoreFile, { record, at }: Found): Promise<void> {
    const isFresh = await this.#merge(record);
    if (isFresh && this.#bodies.belongsOnDisk(record.bytes, 0))
      this.#large.set(this.state.lastSerial, { file, at, bytes: RECORD_AT + record.bytes.length });
  }

  /** @returns whether the record is live now, and was not before */
  async #merge(record: VerifiedRecord): Promise<boolean> {
    this.#merged += 1;
    if (this.#merged % PIECE_RECORDS === 0) {
      for (const serial of this.state.drainChanges()?.remove ?? []) this.#large.delete(serial);
      await turn();
    }
    return this.state.merge(record, NEVER_MS) === 'fresh';
  }
}
