/** What one commit makes durable, and what waits for it. */
import type { KeptBatch, StoreMeta } from '../ports.ts';
import type { Effect } from '../protocol/inputs-effects.ts';
import type { RecordId } from '../protocol/ids.ts';
import type { FormerRecord } from '../protocol/state/former-record.ts';
import type { MetadataUpdate } from '../protocol/state/metadata-log.ts';
import type { LogEntry } from '../protocol/state/log/log-page.ts';
import type { SignedRecord } from '../protocol/state/record.ts';

type Persist = Extract<Effect, { readonly type: 'persist' }>;

/** Effects that reveal records or promise something. They are held until the commit is on disk. */
export type HeldEffect = Extract<
  Effect,
  { readonly type: 'reply' | 'publish' | 'acknowledge' | 'relay' | 'ask' | 'answer' }
>;

/** What a waiting record takes in memory beside its encoded bytes. A guess. */
const RECORD_BYTES = 512;

export class CommitGroup {
  readonly #put = new Map<number, SignedRecord>();
  readonly #remove = new Set<number>();
  /** slots in `#put` that the store has already, with damaged bytes */
  readonly #repaired = new Set<number>();
  /** records that were put and then removed again. Their signatures are not durable either */
  readonly #dropped: RecordId[] = [];
  /** Only watchers and readers need this map, so it is filled when they ask. */
  readonly #before = new Map<string, readonly FormerRecord[]>();
  /** of the steps that are not in that map yet */
  readonly #unread: Persist['before'][] = [];
  readonly #commits: LogEntry[] = [];
  #meta: Omit<StoreMeta, 'metadata'> = { sequence: 0, wallMs: 0, counter: 0 };
  #bytes = 0;
  /** in the order of the steps */
  held: HeldEffect[] = [];
  /** the writes with `w=` whose records are in this group; the core answers them in a later step */
  readonly requests = new Set<number>();
  /** called at the end of the commit */
  waiting: ((isDurable: boolean) => void)[] = [];

  /** Records to be stored. */
  get size(): number {
    return this.#put.size;
  }

  /** The approximate size of all added records. Replaced ones count too, because `before` may still hold them. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Adds what one step changed. */
  add({ put, remove, before, commits, sequence, wallMs, counter }: Persist): void {
    this.#meta = { sequence, wallMs, counter };
    this.#commits.push(...commits);
    for (const { slot, record, isRepair } of put) {
      this.#put.set(slot, record);
      this.#bytes += RECORD_BYTES + record.bytes.length;
      if (isRepair) this.#repaired.add(slot);
    }
    this.#unread.push(before);
    // A record that comes and goes within one group is never stored.
    for (const slot of remove) {
      const dropped = this.#put.get(slot);
      if (dropped === undefined || this.#repaired.has(slot)) this.#remove.add(slot);
      else this.#dropped.push(dropped.id);
      this.#put.delete(slot);
    }
  }

  batch(metadata: MetadataUpdate): KeptBatch {
    const meta = { ...this.#meta, ...metadata };
    return { put: this.#put, remove: [...this.#remove], meta, commits: this.#commits };
  }

  /** The live records of a key before this group; undefined when the group does not change the key. */
  before(key: string): readonly FormerRecord[] | undefined {
    return this.#byKey().get(key);
  }

  changedKeys(): Iterable<string> {
    return this.#byKey().keys();
  }

  *recordIds(): Generator<RecordId, void, undefined> {
    for (const { id } of this.#put.values()) yield id;
    yield* this.#dropped;
  }

  #byKey(): ReadonlyMap<string, readonly FormerRecord[]> {
    for (const step of this.#unread.splice(0))
      for (const [key, live] of step) if (!this.#before.has(key)) this.#before.set(key, live);
    return this.#before;
  }
}
