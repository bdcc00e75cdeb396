/**
 * The ledger's keys in the lattice. A site writes only under `ledger/<site>/<ledger>/`:
 *
 *     register/<epoch>/<peer id>               an acceptor; it is written only at that witness
 *     entry/<sequence>                         a final entry
 *     checkpoint/<epoch>/<sequence>/<part>     the signed state after that entry
 *     backlog/…                                archive files that wait for their disk; see backlog.ts
 *
 * All methods throw LatticeError if the nodes fail.
 */
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { LatticeError, type Json, type LatticeClient, type Sibling } from '../client/index.ts';
import { Backlog } from './backlog.ts';
import { Book, type Kept } from './core/book.ts';
import { BLANK_REGISTER, type Call, type Reading, type Register } from './core/proposer.ts';
import { isRecovery, type Entry } from './core/schema.ts';
import { oldestOf, quorumOf, type State } from './core/state.ts';
import { jsonIn, type Keys, type Statement } from './keys.ts';
import type { Nodes } from './nodes.ts';

/** Entries of one read. It bounds the memory and the time of one step. */
export const PAGE = 50;
/** Escaping may double them, and a value has 64 KiB. */
const PART_CHARACTERS = 30_000;
const DELETES_MAX = 500;

const Ballot = z.string().regex(/^\d{16}\.\d{16}$/);
const Stored = z.object({
  promised: Ballot,
  ballot: Ballot.optional(),
  entry: z.unknown().optional(),
  restoration: Ballot.optional(),
  incarnation: z.string().default(''),
});
type Stored = z.infer<typeof Stored>;

type Found = { readonly value: Json; readonly siblings: readonly Sibling[] };

export class Chains {
  readonly backlog: Backlog;
  readonly #keys: Keys;
  readonly #nodes: Nodes;
  /** the one that we write */
  readonly #site: string;

  constructor(keys: Keys, nodes: Nodes, site: string) {
    [this.#keys, this.#nodes, this.#site] = [keys, nodes, site];
    this.backlog = new Backlog(keys, nodes, { site, prefix: this.#keyOf(site, 'backlog/') });
  }

  /** Only the read tells which node has stored a write: a URL may lead elsewhere by now. */
  async call({ acceptor, write }: Call): Promise<Reading> {
    const witness = acceptor.slice(acceptor.indexOf('/') + 1);
    const key = this.#keyOf(this.#site, `register/${acceptor}`);
    const client = await this.#nodes.named(witness);
    const written = write && (await replace(client, key, storedOf(write), write.version));
    const found = await client.get(key);
    if (found === null)
      return { register: BLANK_REGISTER, version: null, isVote: false, incarnation: null, isLost: false };

    const { version, author } = found;
    const isWritten = write !== null && written === version;
    if (isWritten && author !== witness) {
      this.#nodes.forget(witness);
      throw new LatticeError(`The URL of the witness ${witness} leads to ${author} now.`, 0);
    }

    const incarnation = found.incarnation ?? '';
    // mutation point: ledger-lost-votes
    const isCurrent = (stored: Pick<Stored, 'incarnation'>): boolean => stored.incarnation === incarnation;
    if (isWritten && isCurrent(write))
      return { register: write.register, version, isVote: true, incarnation, isLost: false };

    const own = [found, ...found.siblings].filter((one) => one.author === witness);
    const current = own.flatMap(({ value }) => Stored.safeParse(value).data ?? []).filter(isCurrent);
    const isLost = current.length === 0;
    // A register also seems lost if the URL has led to another node.
    if (isLost) this.#nodes.forget(witness);
    return { register: this.#mergeRegisters(current), version, isVote: false, incarnation, isLost };
  }

  publish({ sequence, sealed }: Kept, copies: number): Promise<void> {
    return this.#nodes.put(this.#entryKey(this.#site, sequence), sealed, copies);
  }

  /** Stores final entries that only an archive has. */
  async publishArchived(entries: readonly Kept[], copies: number): Promise<void> {
    for (const { sequence, sealed } of entries)
      await this.#nodes.put(this.#entryKey(this.#site, sequence), sealed, copies);
  }

  /** Whether this node has anything of the chain beyond this state. */
  async hasMore(client: LatticeClient, { site, head }: State): Promise<boolean> {
    return (await this.read(client, site, head.sequence + 1)).length > 0;
  }

  /** One page of a chain at one node. @param isKnown whether an entry need not be checked any more */
  async read(client: LatticeClient, site: string, from: number, isKnown = (_sequence: number) => false) {
    const entries: Entry[] = [];
    for (const [sequence, values] of await this.#page(client, site, from))
      if (!isKnown(sequence)) entries.push(...this.#entriesIn(values, site, sequence));
    return entries;
  }

  /** @returns the book at the newest checkpoint after this state, or else the first entry that is missing */
  async restore(client: LatticeClient, known: State): Promise<Book | number> {
    const { site } = known;
    const stored = await this.#checkpoints(client, site, `${this.#checkpointKey(known)}~`);
    const values = Array.from(stored.values(), (parts) => jsonIn(parts.join('')));
    const snapshot = this.#keys.openCheckpoint(values, known);
    if (snapshot === null) return known.head.sequence + 1;
    const book = new Book(this.#keys.genesis, snapshot, site === this.#site);
    if (site !== this.#site) return book;
    const { head } = book.state;
    let next = oldestOf(book.state);
    for (let before = 0; before < next && next <= head.sequence;) {
      before = next;
      for (const entry of await this.read(client, site, next, (sequence) => sequence > head.sequence))
        if (entry.sequence === next && entry.previous === (book.entries.at(-1)?.hash ?? entry.previous)) {
          book.remember(entry);
          next += 1;
        }
    }
    // The signed head vouches for all entries before it.
    return book.entries.at(-1)?.hash === head.hash ? book : Math.min(next, head.sequence);
  }

  /**
   * Stores a checkpoint unless the lattice has it, and deletes what it replaces.
   *
   * @param isNew it may be on too few disks yet, so it is written in any case
   * @returns `behind`: there is a newer one
   */
  async keepCheckpoint(
    state: State,
    signed: Statement,
    isNew: boolean,
  ): Promise<'kept' | 'repaired' | 'behind'> {
    const [site, key, text] = [this.#site, this.#checkpointKey(state), JSON.stringify(signed)];
    const stored = await this.#nodes.any((client) => this.#checkpoints(client, site, key));
    if ([...stored.keys()].some((other) => other > key)) return 'behind';
    const isLost = stored.get(key)?.join('') !== text;
    if (isNew || isLost)
      for (let at = 0; at < text.length; at += PART_CHARACTERS)
        await this.#nodes.put(
          key + digitsOf(at),
          text.slice(at, at + PART_CHARACTERS),
          quorumOf(state.witnesses.length),
        );
    if (!isNew) return isLost ? 'repaired' : 'kept';
    await this.#deleteBefore('checkpoint/', key);
    await this.#deleteBefore('entry/', this.#entryKey(site, oldestOf(state)));
    return 'kept';
  }

  /**
   * Compares one page of the lattice with our copies. A node may still lack the entries after the last that it has.
   *
   * @returns those that are deleted or overwritten; and those with a final rival, so that our chain is the wrong one
   */
  async scrub(entries: readonly Kept[], key: string): Promise<Record<'lost' | 'contested', readonly Kept[]>> {
    const stored = await this.#nodes.any((client) =>
      this.#page(client, this.#site, entries[0]?.sequence ?? 0),
    );
    const last = Math.max(0, ...stored.keys());
    const valuesAt = (sequence: number): readonly Json[] => stored.get(sequence) ?? [];
    const lost = entries.filter(
      ({ sequence, sealed }) =>
        sequence <= last && !valuesAt(sequence).some((one) => isDeepStrictEqual(one, sealed)),
    );
    const contested = entries.filter(({ sequence, hash, sealed }) => {
      const others = valuesAt(sequence).filter((one) => !isDeepStrictEqual(one, sealed));
      const rivals = this.#entriesIn(others, this.#site, sequence);
      return rivals.some((one) => one.hash !== hash && (one.key === key || isRecovery(one)));
    });
    return { lost, contested };
  }

  /** Concurrent values are merged as if the acceptor had seen them all. */
  #mergeRegisters(all: readonly Stored[]): Register {
    const accepted = all.flatMap(({ ballot, entry: sealed }) => {
      const entry = this.#keys.openEntry(sealed, this.#site);
      return entry === null || ballot === undefined ? [] : { ballot, entry };
    });
    accepted.sort((a, b) =>
      a.ballot === b.ballot ? a.entry.sequence - b.entry.sequence : a.ballot < b.ballot ? -1 : 1,
    );
    const promises = all.map(({ promised }) => promised).sort();
    const marks = all.map(({ restoration = '' }) => restoration).sort();
    return {
      promised: promises.at(-1) ?? '',
      accepted: accepted.at(-1) ?? null,
      restoration: marks.at(-1) ?? '',
    };
  }

  #entriesIn(values: readonly Json[], site: string, sequence: number): readonly Entry[] {
    // Two nodes may have been given the same entry.
    const distinct = values.filter(
      (one, i) => values.findIndex((other) => isDeepStrictEqual(one, other)) === i,
    );
    const entries = distinct.flatMap((value) => this.#keys.openEntry(value, site) ?? []);
    return entries.filter((entry) => entry.sequence === sequence);
  }

  /** @returns by sequence: all values of its key */
  async #page(
    client: LatticeClient,
    site: string,
    from: number,
  ): Promise<ReadonlyMap<number, readonly Json[]>> {
    const prefix = this.#keyOf(site, 'entry/');
    const page = new Map<number, readonly Json[]>();
    for await (const found of client.list({ prefix, start: this.#entryKey(site, from) })) {
      const digits = found.key.slice(prefix.length);
      if (/^\d{12}$/.test(digits) && page.set(Number(digits), valuesOf(found)).size === PAGE) break;
    }
    return page;
  }

  /** @returns by the prefix of each: its parts */
  async #checkpoints(
    client: LatticeClient,
    site: string,
    start: string,
  ): Promise<ReadonlyMap<string, string[]>> {
    const found = new Map<string, string[]>();
    for await (const { key, value } of client.list({ prefix: this.#keyOf(site, 'checkpoint/'), start })) {
      const name = key.slice(0, key.lastIndexOf('/') + 1);
      found.set(name, [...(found.get(name) ?? []), typeof value === 'string' ? value : '']);
    }
    return found;
  }

  async #deleteBefore(folder: string, end: string): Promise<void> {
    await this.#nodes.any(async (client) => {
      const keys: string[] = [];
      for await (const key of client.keys({ prefix: this.#keyOf(this.#site, folder), end })) keys.push(key);
      for (let at = 0; at < keys.length; at += DELETES_MAX)
        await client.batch(keys.slice(at, at + DELETES_MAX).map((key) => ({ key, delete: true })));
    });
  }

  #checkpointKey({ site, epoch, head }: State): string {
    return this.#keyOf(site, `checkpoint/${digitsOf(epoch)}/${digitsOf(head.sequence)}/`);
  }

  #entryKey(site: string, sequence: number): string {
    return this.#keyOf(site, `entry/${digitsOf(sequence)}`);
  }

  #keyOf(site: string, rest: string): string {
    return `ledger/${site}/${this.#keys.genesisHash.slice(0, 16)}/${rest}`;
  }
}

/** @returns the new version; null: the key has another one than this */
async function replace(
  client: LatticeClient,
  key: string,
  value: Json,
  version: string | null,
): Promise<string | null> {
  try {
    return (await client.put(key, value, version === null ? { ifNoneMatch: '*' } : { ifMatch: version }))
      .version;
  } catch (error) {
    if (error instanceof LatticeError && error.status === 412) return null;
    throw error;
  }
}

function storedOf({ register, incarnation }: NonNullable<Call['write']>): Json {
  const { promised, accepted, restoration } = register;
  return {
    promised,
    ...(accepted && { ballot: accepted.ballot, entry: accepted.entry.sealed }),
    ...(restoration !== '' && { restoration }),
    ...(incarnation !== '' && { incarnation }),
  };
}

function valuesOf({ value, siblings }: Found): readonly Json[] {
  return [value, ...siblings.map((one) => one.value)];
}

function digitsOf(number: number): string {
  return String(number).padStart(12, '0');
}
