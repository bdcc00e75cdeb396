/**
 * Records written in the current step, whose packed form has no seal yet. Until it has, readers get the draft object
 * itself, which will be sealed in place.
 */
import { firstIndex } from '../binary-search.ts';
import type { StoredDraft } from '../write.ts';

export interface UnsealedRecord extends StoredDraft {
  /** the cell of its key */
  readonly cell: number;
}

/** The drafts of the current step. */
export class UnsealedRecords {
  /** in the order of their serials */
  #drafts: UnsealedRecord[] = [];

  get isEmpty(): boolean {
    return this.#drafts.length === 0;
  }

  add(draft: UnsealedRecord): void {
    this.#drafts.push(draft);
  }

  remove(serial: number): void {
    if (this.find(serial) !== undefined)
      this.#drafts = this.#drafts.filter((draft) => draft.serial !== serial);
  }

  find(serial: number): UnsealedRecord | undefined {
    const drafts = this.#drafts;
    const draft = drafts[firstIndex(0, drafts.length, (i) => (drafts[i]?.serial ?? 0) >= serial)];
    return draft?.serial === serial ? draft : undefined;
  }

  /** Removes all, because they have their seals now. */
  drain(): readonly UnsealedRecord[] {
    const drafts = this.#drafts;
    this.#drafts = [];
    return drafts;
  }
}
