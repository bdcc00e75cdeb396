/**
 * Finds the cells of records by path of the key, by id and by dot. The tables hold fingerprints, which may collide, so
 * the caller compares what it finds.
 */
import type { RecordId } from '../../ids.ts';
import type { CooperativeTask } from '../../cooperative-task.ts';
import { ID_AT, PATH_AT, type KeptRecord } from '../kept-record.ts';
import type { Dot, SignedRecord } from '../record.ts';
import { FingerprintList, FingerprintMap } from './fingerprint-map.ts';
import { Fingerprinter } from './fingerprinter.ts';
import { LiveDots } from './live-dots.ts';

/** The three hash tables of a `RecordStore`, and its live dots. */
export class RecordIndex {
  readonly #fingerprinter: Fingerprinter;
  /** one entry per key */
  readonly byPath = new FingerprintMap();
  /** one entry per record */
  readonly byId = new FingerprintMap();
  /** one entry per record, although an equivocating author has several with one dot */
  readonly byDot = new FingerprintMap();
  readonly dots = new LiveDots();
  /** what is being loaded; empty afterwards */
  readonly #loading = {
    byPath: new FingerprintList(),
    byId: new FingerprintList(),
    byDot: new FingerprintList(),
  };

  /** @param secret known only to this node; see `Fingerprinter` */
  constructor(secret: Uint8Array) {
    this.#fingerprinter = new Fingerprinter(secret);
  }

  /** Memory held. */
  get bytes(): number {
    return this.byPath.bytes + this.byId.bytes + this.byDot.bytes + this.dots.bytes;
  }

  /** @param path 64 hex digits */
  ofPath(path: string): number {
    return this.#fingerprinter.of(path);
  }

  ofId(id: RecordId): number {
    return this.#fingerprinter.of(id);
  }

  ofDot(dot: Dot): number {
    return this.#fingerprinter.ofDot(dot);
  }

  add({ id, dot }: SignedRecord, cell: number): void {
    this.byId.add(this.ofId(id), cell);
    this.addDot(dot, cell);
  }

  addDot(dot: Dot, cell: number): void {
    this.byDot.add(this.ofDot(dot), cell);
    this.dots.add(dot);
  }

  remove({ id, dot }: Pick<SignedRecord, 'id' | 'dot'>, cell: number): void {
    this.byId.remove(this.ofId(id), cell);
    const print = this.ofDot(dot);
    this.byDot.remove(print, cell);
    // Otherwise its author signed it twice, or another dot has this fingerprint.
    if (this.byDot.first(print) < 0) this.dots.remove(dot);
  }

  /** @param digests has a key's path or a record's id at `at` */
  ofDigestIn(digests: Buffer, at: number): number {
    return this.#fingerprinter.in(digests, at);
  }

  /** Like `add`, for a stored record; also indexes its path. Lookups find it only after `loaded`. */
  load(kept: KeptRecord, cell: number): void {
    this.#loading.byPath.add(this.#fingerprinter.in(kept.bytes, PATH_AT), cell);
    this.#loading.byId.add(this.#fingerprinter.in(kept.bytes, ID_AT), cell);
    this.#loading.byDot.add(this.#fingerprinter.ofDot(kept.dot), cell);
    this.dots.add(kept.dot);
  }

  /**
   * Makes everything that was loaded findable, in pieces.
   *
   * @returns cells with the same path fingerprint as an earlier cell: they may have the same key
   */
  *loaded(): CooperativeTask<readonly number[]> {
    const { byPath, byId, byDot } = this.#loading;
    const sameKey = [...byPath.repeated()];
    yield;
    this.byPath.fill(byPath);
    yield;
    this.byId.fill(byId);
    yield;
    this.byDot.fill(byDot);
    yield;
    return sameKey;
  }
}
