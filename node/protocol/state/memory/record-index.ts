/**
 * The indexes of a `RecordStore`. They find a record by its key's path (the hash of the key), by its id, or by its dot
 * (its author and sequence number).
 *
 * Each index maps a 32-bit fingerprint to the number of a cell, which lists the records of one key (key-cells.ts).
 * Different inputs can have the same fingerprint, so the caller must check that a cell really has what it looks for.
 */
import type { RecordId } from '../../ids.ts';
import type { CooperativeTask } from '../../cooperative-task.ts';
import { STORED_ID_OFFSET, STORED_PATH_OFFSET, type StoredFormReader } from '../stored-form.ts';
import type { Dot, SignedRecord } from '../record.ts';
import { FingerprintList, FingerprintMap, NO_CURSOR } from './fingerprint-map.ts';
import { Fingerprinter } from './fingerprinter.ts';
import { LiveDots } from './live-dots.ts';

export class RecordIndex {
  readonly #fingerprinter: Fingerprinter;
  /** Has one entry for each key. The `RecordStore` adds and removes these entries, except while it loads. */
  readonly byPath = new FingerprintMap();
  /** Has one entry for each record. */
  readonly byId = new FingerprintMap();
  /** Has one entry for each record. Records normally have distinct dots, but a malicious author can reuse a dot. */
  readonly byDot = new FingerprintMap();
  /** The dots of all records, in a form that can be searched by range. */
  readonly liveDots = new LiveDots();
  /** Collects the entries while the store is loaded from disk. The lists are empty afterwards. */
  readonly #pendingEntries = {
    byPath: new FingerprintList(),
    byId: new FingerprintList(),
    byDot: new FingerprintList(),
  };

  /** @param secret Makes the fingerprints unpredictable, and must be known only to this node. See `Fingerprinter`. */
  constructor(secret: Uint8Array) {
    this.#fingerprinter = new Fingerprinter(secret);
  }

  /** The memory that all indexes take. */
  get heldBytes(): number {
    return this.byPath.heldBytes + this.byId.heldBytes + this.byDot.heldBytes + this.liveDots.heldBytes;
  }

  /** @param path The hash of a key, as 64 hex digits. */
  computePathFingerprint(path: string): number {
    return this.#fingerprinter.hashHexDigest(path);
  }

  computeIdFingerprint(id: RecordId): number {
    return this.#fingerprinter.hashHexDigest(id);
  }

  computeDotFingerprint(dot: Dot): number {
    return this.#fingerprinter.hashDot(dot);
  }

  /** Computes the fingerprint of a path or an id whose raw bytes begin at `offset`. */
  computeDigestFingerprint(bytes: Buffer, offset: number): number {
    return this.#fingerprinter.hashBinaryDigest(bytes, offset);
  }

  /** Indexes a record by its id and by its dot. */
  add({ id, dot }: SignedRecord, cell: number): void {
    this.byId.add(this.computeIdFingerprint(id), cell);
    this.addDot(dot, cell);
  }

  addDot(dot: Dot, cell: number): void {
    this.byDot.add(this.computeDotFingerprint(dot), cell);
    this.liveDots.add(dot);
  }

  /** Removes the entries for a record's id and its dot. */
  remove({ id, dot }: Pick<SignedRecord, 'id' | 'dot'>, cell: number): void {
    this.byId.remove(this.computeIdFingerprint(id), cell);
    const dotFingerprint = this.computeDotFingerprint(dot);
    this.byDot.remove(dotFingerprint, cell);

    // A remaining entry with this fingerprint may belong to another record with the same dot. To be safe, the dot then
    // stays in `liveDots`. `first` returns `NO_CURSOR` if no such entry remains.
    const mayStillBeLive = this.byDot.first(dotFingerprint) !== NO_CURSOR;
    if (!mayStillBeLive) this.liveDots.remove(dot);
  }

  /** Indexes a record from disk by its path, its id and its dot. Lookups find the record only after `finishLoading`. */
  load(storedForm: StoredFormReader, cell: number): void {
    const { bytes, dot } = storedForm;
    this.#pendingEntries.byPath.add(this.#fingerprinter.hashBinaryDigest(bytes, STORED_PATH_OFFSET), cell);
    this.#pendingEntries.byId.add(this.#fingerprinter.hashBinaryDigest(bytes, STORED_ID_OFFSET), cell);
    this.#pendingEntries.byDot.add(this.#fingerprinter.hashDot(dot), cell);
    this.liveDots.add(dot);
  }

  /**
   * Builds the indexes from the entries that `load` has collected, and lets other work run between the steps.
   *
   * @returns The cells whose path has the same fingerprint as the path of an earlier cell. Such a cell may have the
   *   same key as the earlier cell.
   */
  *finishLoading(): CooperativeTask<readonly number[]> {
    const pendingEntries = this.#pendingEntries;
    const possibleDuplicateCells = [...pendingEntries.byPath.iterateDuplicates()];
    yield;
    this.byPath.loadFromList(pendingEntries.byPath);
    yield;
    this.byId.loadFromList(pendingEntries.byId);
    yield;
    this.byDot.loadFromList(pendingEntries.byDot);
    yield;
    return possibleDuplicateCells;
  }
}
