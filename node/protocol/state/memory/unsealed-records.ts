/**
 * Keeps track of the drafts in a `RecordStore`. A draft is a record that this node has written in the current step of
 * the protocol core. It gets its seal (its signature and proof) only at the end of that step.
 *
 * The seal is then added to the original draft object. Until that happens, the store must return that object to its
 * readers, because a copy that was unpacked from memory would never get the seal.
 */
import { findFirstIndex } from '../binary-search.ts';
import type { StoredDraft } from '../write.ts';

export interface UnsealedRecord extends StoredDraft {
  /** Identifies the place in memory where the store keeps the records of the draft's key (see key-cells.ts). */
  readonly cell: number;
}

export class UnsealedRecords {
  /** The drafts are sorted by serial number, which is a record's position in the store on disk. */
  #drafts: UnsealedRecord[] = [];

  get isEmpty(): boolean {
    return this.#drafts.length === 0;
  }

  /** Adds a draft, whose serial number must be higher than those of all other drafts. */
  add(draft: UnsealedRecord): void {
    this.#drafts.push(draft);
  }

  /** Removes the draft with this serial number, if there is such a draft. */
  remove(serial: number): void {
    if (this.find(serial) === undefined) return;
    this.#drafts = this.#drafts.filter((draft) => draft.serial !== serial);
  }

  find(serial: number): UnsealedRecord | undefined {
    const drafts = this.#drafts;
    const isAtOrAfterSerial = (index: number): boolean => (drafts[index]?.serial ?? 0) >= serial;
    const candidateIndex = findFirstIndex(0, drafts.length, isAtOrAfterSerial);

    const candidate = drafts[candidateIndex];
    return candidate?.serial === serial ? candidate : undefined;
  }

  /** Removes and returns all drafts. The store calls this after the drafts have been sealed. */
  drain(): readonly UnsealedRecord[] {
    const drafts = this.#drafts;
    this.#drafts = [];
    return drafts;
  }
}
