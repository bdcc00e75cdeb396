/**
 * Stores the published entries of one ledger site on the key-value nodes, in a ring buffer of reusable keys.
 *
 * The ring consists of *pools*. A pool is a key prefix with a few numbered keys, which are called *slots* (see
 * ./slots.ts). An entry is stored in the pool `<prefix><sequence number modulo ring size>/`, so a reader knows where to
 * look, and the keys are reused on the next pass around the ring.
 *
 * A pool usually has one slot. It gets more slots if the site keeps more entries than the ring has pools, because no
 * entry is ever overwritten to make room. All methods throw LatticeError if the node fails.
 */
import type { Json, LatticeClient } from '../client/index.ts';
import { EntryHeader, SealedEntry, type Genesis } from './core/schema.ts';
import { tryParseJson } from './signer.ts';
import { freeSlots, readSlots, storeInPool, type Slot } from './slots.ts';

/** The stored values, by the sequence number that each value claims to have. The values have not been verified. */
export type ValuesBySequence = Map<number, Json[]>;

/**
 * These two numbers determine the size of a ring. Do not change them, or existing entries will not be found.
 *
 * A site makes a checkpoint every N operations, and an entry counts as at least 20 operations. One checkpoint interval
 * thus has at most N / 20 entries. The ring has N / 2.5 pools, which is enough for 8 intervals. A site usually keeps 6.
 */
const OPERATIONS_PER_POOL = 2.5;
const MIN_POOL_COUNT = 32;

/**
 * `readUntilEnd` reads several pools at a time, called a window. Most reads find nothing new, so the window starts
 * small, and grows while entries are found.
 */
const INITIAL_WINDOW_SIZE = 2;
const WINDOW_GROWTH_FACTOR = 4;

/** In the methods of this class, a range includes `startSequence` and excludes `endSequence`. */
export class Ring {
  /** The number of pools. */
  readonly size: number;
  readonly #prefix: string;

  /** @param genesis The definition of the ledger, which states after how many operations a checkpoint follows. */
  constructor(genesis: Genesis, prefix: string) {
    this.size = Math.max(MIN_POOL_COUNT, Math.ceil(genesis.checkpoint_every / OPERATIONS_PER_POOL));
    this.#prefix = prefix;
  }

  /** Resolves when at least `minCopies` nodes have the entry on disk. */
  store(client: LatticeClient, sequence: number, signedEntry: Json, minCopies: number): Promise<void> {
    const poolPrefix = this.#formatPoolPrefix(sequence % this.size);
    return storeInPool(client, poolPrefix, [signedEntry], minCopies);
  }

  /** Reads the stored values of the entries in the range. */
  async read(client: LatticeClient, startSequence: number, endSequence: number): Promise<ValuesBySequence> {
    const slots = await this.readSlots(client, startSequence, endSequence);

    const valuesBySequence: ValuesBySequence = new Map();
    for (const slot of slots) {
      for (const value of slot.values) {
        const sequence = parseSequence(value);
        if (sequence < startSequence || sequence >= endSequence) continue;

        const earlierValues = valuesBySequence.get(sequence) ?? [];
        valuesBySequence.set(sequence, [...earlierValues, value]);
      }
    }
    return valuesBySequence;
  }

  /**
   * Works like `read`, but stops early where the site's entries appear to end.
   *
   * @param siteKey If this public key is given, the entries also end where they claim to be signed with another key.
   */
  async readUntilEnd(
    client: LatticeClient,
    startSequence: number,
    endSequence: number,
    siteKey?: string,
  ): Promise<ValuesBySequence> {
    const isSiteEntry = (value: Json): boolean =>
      siteKey === undefined || parseHeaderField(value, 'key') === siteKey;
    const valuesBySequence: ValuesBySequence = new Map();
    let windowStart = startSequence;
    let windowSize = INITIAL_WINDOW_SIZE;

    while (windowStart < endSequence) {
      const windowEnd = Math.min(windowStart + windowSize, endSequence);
      const windowValues = await this.read(client, windowStart, windowEnd);
      for (const [sequence, values] of windowValues) valuesBySequence.set(sequence, values);

      const lastValuesOfWindow = valuesBySequence.get(windowEnd - 1) ?? [];
      if (!lastValuesOfWindow.some(isSiteEntry)) break;

      windowStart += windowSize;
      windowSize *= WINDOW_GROWTH_FACTOR;
    }
    return valuesBySequence;
  }

  /** Reads all slots of the pools for the range. They may also hold entries from other passes around the ring. */
  async readSlots(
    client: LatticeClient,
    startSequence: number,
    endSequence: number,
  ): Promise<readonly Slot[]> {
    const readPools = (startPosition: number, endPosition: number) => {
      const start = this.#formatPoolPrefix(startPosition);
      const end = this.#formatPoolPrefix(endPosition);
      return readSlots(client, { prefix: this.#prefix, start, end });
    };

    const firstPosition = startSequence % this.size;
    const poolCount = Math.min(endSequence - startSequence, this.size);
    const slots = await readPools(firstPosition, firstPosition + poolCount);

    // A range that passes the end of the ring continues at its start.
    const wrappedPoolCount = firstPosition + poolCount - this.size;
    if (wrappedPoolCount <= 0) return slots;

    const wrappedSlots = await readPools(0, wrappedPoolCount);
    return [...slots, ...wrappedSlots];
  }

  /** Frees each of the slots that holds only entries before `oldestKeptSequence`. */
  freeBefore(client: LatticeClient, slots: readonly Slot[], oldestKeptSequence: number): Promise<void> {
    return freeSlots(client, slots, (value) => parseSequence(value) < oldestKeptSequence);
  }

  #formatPoolPrefix(position: number): string {
    return `${this.#prefix}${String(position).padStart(6, '0')}/`;
  }
}

/** Returns the sequence number in the header of a stored entry, or 0 if the value has no such header. */
function parseSequence(value: Json): number {
  return EntryHeader.shape.sequence.safeParse(parseHeaderField(value, 'sequence')).data ?? 0;
}

/** Returns a field from the header of a stored entry, or undefined if the value has no such header. */
function parseHeaderField(value: Json, fieldName: string): unknown {
  // An entry stores its header as JSON text.
  const headerText = SealedEntry.shape.header.safeParse(getField(value, 'header')).data ?? '';
  return getField(tryParseJson(headerText), fieldName);
}

/** Returns undefined if the value is not an object with this field. */
function getField(value: unknown, fieldName: string): unknown {
  return Reflect.get(Object(value), fieldName);
}
