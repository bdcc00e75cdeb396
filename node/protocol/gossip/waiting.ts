/**
 * A queue of records to be sent, oldest first, limited in number and in bytes, because one record may be two hundred
 * times as large as another. What exceeds a limit is dropped, oldest first, and left to anti-entropy.
 */
import { always, sometimes } from '../assertions.ts';
import type { SignedRecord } from '../state/record.ts';
import { countThatFits } from './batch.ts';

export interface WaitingLimits {
  readonly waitingMax: number;
  readonly waitingBytesMax: number;
}

/** A bounded queue of records that drops the oldest. */
export class WaitingRecords {
  readonly #limits: WaitingLimits;
  #records: SignedRecord[] = [];
  #bytes = 0;

  constructor(limits: WaitingLimits) {
    this.#limits = limits;
  }

  get length(): number {
    return this.#records.length;
  }

  push(records: readonly SignedRecord[]): void {
    for (const record of records) {
      this.#records.push(record);
      this.#bytes += record.bytes.length;
    }
    const { waitingMax, waitingBytesMax } = this.#limits;
    let excess = Math.max(0, this.#records.length - waitingMax);
    let left = this.#bytes;
    for (let at = 0; at < this.#records.length && (at < excess || left > waitingBytesMax); at += 1) {
      left -= this.#records[at]?.bytes.length ?? 0;
      excess = Math.max(excess, at + 1);
    }
    this.#bytes = left;
    if (excess > 0) this.#records.splice(0, excess);
    always(this.#records.length <= waitingMax, 'a queue of records stays within its limit');
    sometimes(excess > 0, 'a full queue drops records');
  }

  /** Takes the oldest records that fit into a message; at least one, unless the queue is empty. */
  dequeue(bytesMax: number): readonly SignedRecord[] {
    const taken = this.#records.splice(0, countThatFits(this.#records, bytesMax));
    for (const { bytes } of taken) this.#bytes -= bytes.length;
    return taken;
  }

  clear(): void {
    this.#records = [];
    this.#bytes = 0;
  }
}
