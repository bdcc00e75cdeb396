/**
 * The published entries of one site. An entry is stored in the pool `<prefix><sequence modulo size>/` (slots.ts), so a
 * reader knows where to look, and the keys are used again in the next round.
 *
 * A pool usually has one slot. It gets more if the site remembers more entries than the ring has pools. No entry is
 * ever overwritten to make room. All methods throw LatticeError if the node fails.
 */
import type { Json, LatticeClient } from '../client/index.ts';
import { Header, Sealed, type Genesis } from './core/schema.ts';
import { jsonIn } from './keys.ts';
import { freeSlots, readSlots, storeInPool, type Slot } from './slots.ts';

/** The stored values by the sequence that each claims. Nothing about them is verified yet. */
export type ValuesBySequence = Map<number, Json[]>;

/**
 * A ring has room for about eight segments of the smallest entries, and a site usually remembers six. These two numbers
 * are part of the format: a process with other numbers would not find the entries.
 */
const OPERATIONS_PER_POOL = 2.5;
const POOLS_MIN = 32;
/** Most polls find nothing new, so a read begins with few pools, and widens while it finds entries. */
const WINDOW = { first: 2, growth: 4 };

export class Ring {
  /** The number of pools. */
  readonly size: number;
  readonly #prefix: string;

  constructor(genesis: Genesis, prefix: string) {
    this.size = Math.max(POOLS_MIN, Math.ceil(genesis.checkpoint_every / OPERATIONS_PER_POOL));
    this.#prefix = prefix;
  }

  /** Resolves when this many nodes have the entry on disk. */
  store(client: LatticeClient, sequence: number, sealed: Json, copies: number): Promise<void> {
    return storeInPool(client, this.#getPool(sequence % this.size), [sealed], copies);
  }

  /** Reads the entries from `from` up to, but not including, `to`. */
  async read(client: LatticeClient, from: number, to: number): Promise<ValuesBySequence> {
    const found: ValuesBySequence = new Map();
    for (const { values } of await this.readSlots(client, from, to))
      for (const value of values) {
        const sequence = parseSequence(value);
        if (sequence >= from && sequence < to) found.set(sequence, [...(found.get(sequence) ?? []), value]);
      }
    return found;
  }

  /** Reads as `read` does, but stops early where the chain seems to end. */
  async readUntilEnd(client: LatticeClient, from: number, to: number): Promise<ValuesBySequence> {
    const found: ValuesBySequence = new Map();
    for (let start = from, width = WINDOW.first; start < to; start += width, width *= WINDOW.growth) {
      const end = Math.min(start + width, to);
      for (const [sequence, values] of await this.read(client, start, end)) found.set(sequence, values);
      if (!found.has(end - 1)) break;
    }
    return found;
  }

  /** Reads the pools of these sequences, with the entries of all rounds. */
  async readSlots(client: LatticeClient, from: number, to: number): Promise<readonly Slot[]> {
    const start = from % this.size;
    const end = start + Math.min(to - from, this.size);
    const readPools = (first: number, next: number) =>
      readSlots(client, { prefix: this.#prefix, start: this.#getPool(first), end: this.#getPool(next) });

    const slots = await readPools(start, end);
    return end <= this.size ? slots : [...slots, ...(await readPools(0, end - this.size))];
  }

  /** Frees those of the slots that hold nothing from entry `oldest` on. */
  freeBefore(client: LatticeClient, slots: readonly Slot[], oldest: number): Promise<void> {
    return freeSlots(client, slots, (value) => parseSequence(value) < oldest);
  }

  #getPool(position: number): string {
    return `${this.#prefix}${String(position).padStart(6, '0')}/`;
  }
}

/** @returns 0 if the value is no entry */
function parseSequence(value: Json): number {
  const header = jsonIn(Sealed.shape.header.safeParse(Reflect.get(Object(value), 'header')).data ?? '');
  return Header.shape.sequence.safeParse(Reflect.get(Object(header), 'sequence')).data ?? 0;
}
