/**
 * Records learnt in a session, waiting to be announced by gossip. After a partition heals, several members learn the
 * same records at once, so each waits for a random moment and leaves out what gossip brought meanwhile.
 */
import type { RecordId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import type { AnnouncementsOptions } from './options.ts';

/** A bounded set of records that gossip sends after a random delay. */
export class Announcements {
  readonly #options: AnnouncementsOptions;
  readonly #rng: () => number;
  readonly #waiting = new Map<RecordId, SignedRecord>();
  #bytes = 0;
  /** ms, monotonic */
  #dueAt = Infinity;

  constructor(options: AnnouncementsOptions, rng: () => number) {
    this.#options = options;
    this.#rng = rng;
  }

  offer(records: readonly SignedRecord[], now: number): void {
    const { waitingMax, waitingBytesMax } = this.#options;
    if (this.#waiting.size === 0) this.#bytes = 0;
    const bytes = records.reduce((sum, record) => sum + record.bytes.length, this.#bytes);
    if (records.length === 0 || this.#waiting.size + records.length > waitingMax || bytes > waitingBytesMax)
      return;
    this.#bytes = bytes;
    if (this.#waiting.size === 0) this.#dueAt = now + this.#rng() * this.#options.spreadMs;
    for (const record of records) this.#waiting.set(record.id, record);
  }

  /** Gossip brought these, so it brings them to the others too. */
  heard(records: readonly SignedRecord[]): void {
    if (this.#waiting.size > 0) for (const { id } of records) this.#waiting.delete(id);
  }

  /** In how many ms the next ones are due; Infinity: none wait. */
  dueInMs(now: number): number {
    return this.#waiting.size === 0 ? Infinity : Math.max(0, this.#dueAt - now);
  }

  /** Removes and returns all waiting records. */
  drain(): readonly SignedRecord[] {
    const records = [...this.#waiting.values()];
    this.#waiting.clear();
    return records;
  }
}
