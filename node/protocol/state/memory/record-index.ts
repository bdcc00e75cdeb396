/**
 * The indexes of a `RecordStore`. They find a record by its key's path (the hash of the key), by its id, or by its dot
 * (its author and sequence number).
 *
 * Each index maps a 32-bit fingerprint to the number of a cell, which lists the records of one key (key-cells.ts).
 * Different inputs can have the same fingerprint, so the caller must check that a cell really has what it looks for.
 */
import type { RecordId } from '../../ids.ts';
import type { CooperativeTask } from '../../cooperative-task.ts';
import { ID_AT, PATH_AT, type KeptRecord } from '../kept-record.ts';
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
  /** Has one entry for each record, even if a malicious author has signed several records with the same dot. */
  readonly byDot = new FingerprintMap();
  /** The dots of all records, in a form that can be searched by range. */
  readonly dots = new LiveDots();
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
  get bytes(): number {
    return this.byPath.bytes + this.byId.bytes + this.byDot.bytes + this.dots.bytes;
  }

  /** @param path The hash of a key, as 64 hex digits. */
  ofPath(path: string): number {
    return this.#fingerprinter.of(path);
  }

  ofId(id: RecordId): number {
    return this.#fingerprinter.of(id);
  }

  ofDot(dot: Dot): number {
    return this.#fingerprinter.ofDot(dot);
  }

  /** Computes the fingerprint of a path or an id whose raw bytes begin at `offset`. */
  ofDigestIn(bytes: Buffer, offset: number): number {
    return this.#fingerprinter.in(bytes, offset);
  }

  /** Indexes a record by its id and by its dot. */
  add({ id, dot }: SignedRecord, cell: number): void {
    this.byId.add(this.ofId(id), cell);
    this.addDot(dot, cell);
  }

  addDot(dot: Dot, cell: number): void {
    this.byDot.add(this.ofDot(dot), cell);
    this.dots.add(dot);
  }

  /** Removes the entries for a record's id and its dot. */
  remove({ id, dot }: Pick<SignedRecord, 'id' | 'dot'>, cell: number): void {
    this.byId.remove(this.ofId(id), cell);
    const dotFingerprint = this.ofDot(dot);
    this.byDot.remove(dotFingerprint, cell);

    // If the fingerprint is still there, either another record has the same dot, or another dot has the same
    // fingerprint. The two cases cannot be distinguished here, so the dot remains marked as live in both.
    const mayStillBeLive = this.byDot.first(dotFingerprint) !== NO_CURSOR;
    if (!mayStillBeLive) this.dots.remove(dot);
  }

  /** Indexes a record from disk by its path, its id and its dot. Lookups find the record only after `finishLoading`. */
  load(storedForm: KeptRecord, cell: number): void {
    const { bytes, dot } = storedForm;
    this.#pendingEntries.byPath.add(this.#fingerprinter.in(bytes, PATH_AT), cell);
    this.#pendingEntries.byId.add(this.#fingerprinter.in(bytes, ID_AT), cell);
    this.#pendingEntries.byDot.add(this.#fingerprinter.ofDot(dot), cell);
    this.dots.add(dot);
  }

  /**
   * Builds the indexes from the entries that `load` has collected, and lets other work run between the steps.
   *
   * @returns The cells whose path has the same fingerprint as the path of an earlier cell. Such a cell may have the
   *   same key as the earlier cell.
   */
  *loaded(): CooperativeTask<readonly number[]> {
    const pendingEntries = this.#pendingEntries;
    const possibleDuplicateCells = [...pendingEntries.byPath.repeated()];
    yield;
    this.byPath.fill(pendingEntries.byPath);
    yield;
    this.byId.fill(pendingEntries.byId);
    yield;
    this.byDot.fill(pendingEntries.byDot);
    yield;
    return possibleDuplicateCells;
  }
}
