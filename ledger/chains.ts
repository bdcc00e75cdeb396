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

/** Sorts after all entries, so one listing returns both. */
const HEARTBEAT = 'heartbeat';
const SEQUENCE_DIGITS = 12;
export const SEQUENCE_MAX = 10 ** SEQUENCE_DIGITS - 1;
/** One read takes this many slots at most, which bounds the memory of a start. */
const SLOTS_PER_READ = 200;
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
   * Writes the proposal if its slot is empty, and waits for as long as a witness is down or lacks the entry.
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
        if (value === undefined) await this.#witnesses[0]?.put(key, proposal, { ifNoneMatch: '*' });
      } catch (error) {
        if (!(error instanceof LatticeError)) throw error;
        if (error.status !== 412) failed(error);
      }
      await pause(pauseMs);
    }
  }

  /** Reads a chain from this sequence on. Values without the site's signature are left out. @throws LatticeError */
  async read(site: string, from: number): Promise<Extract<Input, { type: 'read' }>> {
    const prefix = prefixOf(this.#keys, site);
    const slots: Entry[][] = [];
    for await (const found of this.#any.list({ prefix, start: keyOf(this.#keys, site, from) })) {
      if (found.key === prefix + HEARTBEAT) return { type: 'read', site, slots, heartbeat: found.version };
      const sequence = sequenceOf(found.key, prefix);
      if (sequence === null) continue;
      // Keys arrive at a node in any order. The next read fills the gap.
      if (sequence !== from + slots.length) break;
      slots.push(valuesOf(found).flatMap((value) => this.#keys.openEntry(value, site, sequence) ?? []));
      if (slots.length === SLOTS_PER_READ) return { type: 'read', site, slots };
    }
    return { type: 'read', site, slots, heartbeat: '' };
  }

  /** Tells the other sites that this one works. It is unsigned, so it decides only how long they wait for it. */
  async beat(site: string): Promise<void> {
    await this.#any.put(prefixOf(this.#keys, site) + HEARTBEAT, null);
  }

  /** Every slot of a chain with all its values, unchecked. @throws LatticeError */
  async *export(site: string): AsyncGenerator<{ site: string; sequence: number; values: readonly Json[] }> {
    const prefix = prefixOf(this.#keys, site);
    for await (const found of this.#patient.list({ prefix, end: prefix + HEARTBEAT })) {
      const sequence = sequenceOf(found.key, prefix);
      if (sequence !== null) yield { site, sequence, values: valuesOf(found) };
    }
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

function prefixOf({ genesisHash }: Keys, site: string): string {
  return `ledger/${genesisHash.slice(0, 16)}/${site}/`;
}

function keyOf(keys: Keys, site: string, sequence: number): string {
  return prefixOf(keys, site) + String(sequence).padStart(SEQUENCE_DIGITS, '0');
}
