/**
 * The chains in the lattice. Entry n of a site is the value of `ledger/<ledger>/<site>/<n>`, and is never overwritten.
 *
 * The lattice has no consensus: two nodes may accept different values for one key, and then keep both. So each site has
 * fixed nodes, its witnesses, and an entry is final once every witness has shown it as the only value. A rival can
 * become final only if all witnesses forget the first entry. `w=all` is not enough, since a node acknowledges both
 * rivals. model/ledger.pml checks this rule.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { LatticeClient, LatticeError, type Json, type Sibling } from '../client/index.ts';
import type { Entry } from './core/schema.ts';
import type { Input } from './core/site.ts';
import type { Keys, Signed } from './keys.ts';

export interface ChainsOptions {
  /** base URLs, each of one node. A load balancer is no witness */
  readonly witnesses: readonly string[];
  /** the lattice's API token */
  readonly token?: string;
}

/** `missing`: the entry at which the read ended, if a later entry or the heartbeat shows that it was written. */
type Read = Extract<Input, { type: 'read' }> & { readonly missing?: number };

const ROOT = 'ledger/';
/** Sorts after all entries, so one listing returns both. Its value is the sequence of a final entry. */
const HEARTBEAT = 'heartbeat';
const SEQUENCE_DIGITS = 12;
export const SEQUENCE_MAX = 10 ** SEQUENCE_DIGITS - 1;
/** One read takes this many slots at most, which bounds the memory of a start. */
const SLOTS_PER_READ = 200;
/** One page of keys. */
export const SLOTS_PER_SCAN = 1_000;
const PAUSE_MS = { first: 4, most: 250 };
/** A node that was restored lacks our last write, and must answer all the same: so there is no session. */
const CLIENT = { sessionMs: 0, tryMs: 2_000, callMs: 2_000 };

export class Chains {
  readonly #keys: Keys;
  readonly #witnesses: readonly LatticeClient[];
  /** asks any of them */
  readonly #any: LatticeClient;
  /** the same with the client's usual time limits */
  readonly #patient: LatticeClient;

  constructor(keys: Keys, { witnesses, token }: ChainsOptions) {
    const access = token === undefined ? {} : { token };
    const options = { ...CLIENT, ...access };
    this.#patient = new LatticeClient({ ...access, endpoints: witnesses });
    this.#keys = keys;
    this.#witnesses = witnesses.map((endpoints) => new LatticeClient({ ...options, endpoints }));
    this.#any = new LatticeClient({ ...options, endpoints: witnesses });
  }

  /**
   * Writes the proposal if its slot is empty, and waits for as long as a witness is down or lacks the entry. It never
   * writes into a gap: the deleted entry may have spent the same money.
   *
   * @returns the slot's final entry, which may be another one; null: the slot holds rivals, or something else
   */
  async append(
    { site, sequence }: Pick<Entry, 'site' | 'sequence'>,
    proposal: Signed,
    failed: (error: LatticeError) => void,
  ): Promise<Entry | null> {
    const key = keyOf(this.#keys, site, sequence);
    for (let pauseMs = PAUSE_MS.first; ; pauseMs = Math.min(1.5 * pauseMs, PAUSE_MS.most)) {
      try {
        // mutation point: ledger-read-back
        const held = await Promise.all(this.#witnesses.map((witness) => witness.get(key)));
        const [value, ...rivals] = held.flatMap((one) => (one === null ? [] : valuesOf(one)));
        if (rivals.some((rival) => JSON.stringify(rival) !== JSON.stringify(value))) return null;
        if (!held.includes(null)) return this.#keys.openEntry(value, site, sequence);
        // The condition holds at one node only. So all processes of a site write at the same one.
        if (value === undefined && (await this.#isEnd(site, sequence)))
          await this.#witnesses[0]?.put(key, proposal, { ifNoneMatch: '*' });
      } catch (error) {
        if (!(error instanceof LatticeError)) throw error;
        if (error.status !== 412) failed(error);
      }
      await pause(pauseMs);
    }
  }

  /** Reads a chain from this sequence on. Values without the site's signature are left out. @throws LatticeError */
  async read(site: string, from: number, lattice = this.#any): Promise<Read> {
    const prefix = prefixOf(this.#keys, site);
    const slots: Entry[][] = [];
    for await (const found of lattice.list({ prefix, start: keyOf(this.#keys, site, from) })) {
      const next = from + slots.length;
      const gap = { type: 'read', site, slots, heartbeat: '', missing: next } as const;
      if (found.key === prefix + HEARTBEAT) {
        const isAhead = typeof found.value === 'number' && found.value >= next;
        return isAhead ? gap : { type: 'read', site, slots, heartbeat: found.version };
      }
      const sequence = sequenceOf(found.key, prefix);
      if (sequence === null) continue;
      const entries = valuesOf(found).flatMap((value) => this.#keys.openEntry(value, site, sequence) ?? []);
      // Keys arrive at a node in any order, so the next read may fill the gap.
      if (sequence === next) slots.push(entries);
      else if (entries.length > 0) return gap;
      if (slots.length === SLOTS_PER_READ) return { type: 'read', site, slots };
    }
    return { type: 'read', site, slots, heartbeat: '' };
  }

  /**
   * Looks for a deleted entry among final ones.
   *
   * @returns the first sequence from `from` to `to` that no witness has; null: none. @throws LatticeError
   */
  async firstMissing(site: string, from: number, to: number): Promise<number | null> {
    if (from > to) return null;
    const range = { start: keyOf(this.#keys, site, from), end: keyOf(this.#keys, site, to + 1) };
    let next = from;
    for await (const key of this.#any.keys(range)) if (key === keyOf(this.#keys, site, next)) next += 1;
    if (next > to) return null;
    // A single witness may just be catching up.
    const held = await Promise.all(this.#witnesses.map((one) => one.get(keyOf(this.#keys, site, next))));
    return held.every((one) => one === null) ? next : null;
  }

  /**
   * An edited genesis has another hash, and so other chains, which are empty. This finds the chains from before the
   * edit by their signatures. Ledgers with other keys may share the lattice.
   *
   * @returns the prefix of a chain that one of our sites has begun under another genesis. @throws LatticeError
   */
  async chainOfOtherGenesis(): Promise<string | null> {
    const own = ledgerPrefixOf(this.#keys);
    for (const [start, end] of [
      [ROOT, own],
      [endOf(own), endOf(ROOT)],
    ] as const) {
      let prefix = await this.#firstChain(start, end);
      for (; prefix !== null; prefix = await this.#firstChain(endOf(prefix), end)) {
        const first = await this.#any.get(prefix + digitsOf(1));
        if (first !== null && valuesOf(first).some((value) => this.#keys.beginsChain(value))) return prefix;
      }
    }
    return null;
  }

  /**
   * Tells the other sites that this one works, and a later start how long its chain is at least. It is unsigned, so it
   * can make a site wait, but never pay.
   */
  async beat(site: string, sequence: number): Promise<void> {
    await this.#any.put(prefixOf(this.#keys, site) + HEARTBEAT, sequence);
  }

  /** Every slot of a chain with all its values, unchecked. @throws LatticeError */
  async *export(site: string): AsyncGenerator<{ site: string; sequence: number; values: readonly Json[] }> {
    const prefix = prefixOf(this.#keys, site);
    for await (const found of this.#patient.list({ prefix, end: prefix + HEARTBEAT })) {
      const sequence = sequenceOf(found.key, prefix);
      if (sequence !== null) yield { site, sequence, values: valuesOf(found) };
    }
  }

  /** @returns the prefix of the first chain in this range of keys, of whatever ledger */
  async #firstChain(start: string, end: string): Promise<string | null> {
    for await (const key of this.#any.keys({ start, end })) {
      const prefix = /^ledger\/[0-9a-f]{16}\/[a-z0-9]+\//.exec(key)?.[0];
      if (prefix !== undefined) return prefix;
    }
    return null;
  }

  /** Whether no witness knows of an entry with this sequence or a later one. */
  async #isEnd(site: string, sequence: number): Promise<boolean> {
    const reads = await Promise.all(this.#witnesses.map((witness) => this.read(site, sequence, witness)));
    return reads.every(({ slots, missing }) => slots.length === 0 && missing === undefined);
  }
}

/** Two URLs may lead to one node. Only the witnesses that answer now can be compared. */
export async function areDistinctNodes({ witnesses, token }: ChainsOptions): Promise<boolean> {
  const idOf = async (url: string): Promise<unknown> => {
    const init = {
      headers: token === undefined ? {} : { Authorization: `Bearer ${token}` },
      signal: AbortSignal.timeout(CLIENT.tryMs),
    };
    const answer = await fetch(`${url.replace(/\/+$/, '')}/api/lattice/p2p/identity`, init);
    return Reflect.get(Object(await answer.json()), 'peer_id') ?? url;
  };
  return (
    new Set(await Promise.all(witnesses.map((url) => idOf(url).catch(() => url)))).size === witnesses.length
  );
}

function valuesOf(found: { readonly value: Json; readonly siblings: readonly Sibling[] }): readonly Json[] {
  return [found.value, ...found.siblings.map(({ value }) => value)];
}

/** @returns null for a key that is no slot */
function sequenceOf(key: string, prefix: string): number | null {
  const digits = key.slice(prefix.length);
  return digits.length === SEQUENCE_DIGITS && /^0*[1-9]\d*$/.test(digits) ? Number(digits) : null;
}

function ledgerPrefixOf({ genesisHash }: Keys): string {
  return `${ROOT}${genesisHash.slice(0, 16)}/`;
}

function prefixOf(keys: Keys, site: string): string {
  return `${ledgerPrefixOf(keys)}${site}/`;
}

function keyOf(keys: Keys, site: string, sequence: number): string {
  return prefixOf(keys, site) + digitsOf(sequence);
}

function digitsOf(sequence: number): string {
  return String(sequence).padStart(SEQUENCE_DIGITS, '0');
}

/** The first key after all that have this prefix, which ends in a slash. */
function endOf(prefix: string): string {
  return `${prefix.slice(0, -1)}0`;
}
