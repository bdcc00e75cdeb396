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
import { isReserved } from '../protocol/state/reserved.ts';
import { identityFromSeed, SEED_BYTES } from '../protocol/state/signature.ts';
import { writeBackup } from '../runtime/backup.ts';
import type { OpenedBackup } from './damaged-backup.ts';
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
  readonly #fromStrays = new Set<string>();
  #merged = 0;

  async addBackup({ records }: OpenedBackup): Promise<void> {
    for await (const record of records) await this.#merge(record);
  }

  async addStore(file: StoreFile): Promise<void> {
    for (const found of file.reachable()) await this.#mergeFrom(file, found);
  }

  async addStrays(file: StoreFile): Promise<void> {
    for (const window of file.strays()) {
      for (const found of window)
        if (await this.#mergeFrom(file, found)) this.#fromStrays.add(found.record.key);
      await turn();
    }
  }

  /** Keys whose values no intact tree and no backup has. Such a value may have been deleted or overwritten. */
  get doubtful(): readonly string[] {
    return [...this.#fromStrays].filter((key) => !isReserved(key) && this.state.hasValue(key)).toSorted();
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

  async #mergeFrom(file: StoreFile, { record, at }: Found): Promise<boolean> {
    const isFresh = await this.#merge(record);
    if (isFresh && this.#bodies.belongsOnDisk(record.bytes, 0))
      this.#large.set(this.state.lastSerial, { file, at, bytes: RECORD_AT + record.bytes.length });
    return isFresh;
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
