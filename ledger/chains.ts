/**
 * The ledger's keys in the lattice. A site writes only under `ledger/<site>/<ledger>/`:
 *
 *     register/<epoch>/<peer id>               an acceptor; it is written only at that witness
 *     ring/<position>/<slot>                   a final entry; see ring.ts
 *     checkpoint/slot/<slot>                   a part of the signed state after some entry; see slots.ts
 *     entry/checkpoint                         the name of the newest checkpoint, for readers that have fallen behind
 *     entry/<sequence>                         a final entry from an archive, from the operator, or from release 2.0
 *     checkpoint/<epoch>/<sequence>/<part>     a checkpoint from release 2.0
 *     backlog/…                                archive files that wait for their disk; see backlog.ts
 *
 * All methods throw LatticeError if the nodes fail.
 */
import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { LatticeError, type Json, type LatticeClient, type Sibling } from '../client/index.ts';
import { Backlog } from './backlog.ts';
import { Book, type Kept } from './core/book.ts';
import { BLANK_REGISTER, type Call, type Reading, type Register } from './core/proposer.ts';
import { isRecovery, Sealed, type Entry } from './core/schema.ts';
import { oldestOf, quorumOf, type State } from './core/state.ts';
import { jsonIn, type Keys, type Statement } from './keys.ts';
import type { Nodes } from './nodes.ts';
import { Ring, type ValuesBySequence } from './ring.ts';
import { freeSlots, readSlots, storeInPool } from './slots.ts';

/** Entries of one read. It bounds the memory and the time of one step. */
export const PAGE = 50;
/** Escaping may double them, and a value has 64 KiB. */
const PART_CHARACTERS = 30_000;
const DELETES_MAX = 500;

const Ballot = z.string().regex(/^\d{16}\.\d{16}$/);
const StoredRegister = z.object({
  promised: Ballot,
  ballot: Ballot.optional(),
  entry: z.unknown().optional(),
  restoration: Ballot.optional(),
  incarnation: z.string().default(''),
});
type StoredRegister = z.infer<typeof StoredRegister>;
/** `name` is `<epoch>/<sequence>/`, so names sort by age. `digest` tells which parts belong together. */
const CheckpointPart = z.object({ name: z.string(), digest: z.string(), at: z.int(), text: z.string() });

/** What one node has of a chain, from some entry on. */
export interface Page {
  readonly entries: readonly Entry[];
  /** The name of the newest checkpoint, or '' if the node knows none. */
  readonly checkpoint: string;
}

type Found = { readonly value: Json; readonly siblings: readonly Sibling[] };

export class Chains {
  readonly backlog: Backlog;
  readonly #keys: Keys;
  readonly #nodes: Nodes;
  /** the one that we write */
  readonly #site: string;
  /** This process has freed the slots of all entries before this one. */
  #freedUntil = 0;

  constructor(keys: Keys, nodes: Nodes, site: string) {
    [this.#keys, this.#nodes, this.#site] = [keys, nodes, site];
    this.backlog = new Backlog(keys, nodes, { site, prefix: this.#keyOf(site, 'backlog/') });
  }

  /** Only the read tells which node has stored a write: a URL may lead elsewhere by now. */
  async call({ acceptor, write }: Call): Promise<Reading> {
    const witness = acceptor.slice(acceptor.indexOf('/') + 1);
    const key = this.#keyOf(this.#site, `register/${acceptor}`);
    const client = await this.#nodes.named(witness);
    const written = write && (await replace(client, key, serializeRegister(write), write.version));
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
    const isCurrent = (stored: Pick<StoredRegister, 'incarnation'>): boolean =>
      stored.incarnation === incarnation;
    if (isWritten && isCurrent(write))
      return { register: write.register, version, isVote: true, incarnation, isLost: false };

    const own = [found, ...found.siblings].filter((one) => one.author === witness);
    const current = own.flatMap(({ value }) => StoredRegister.safeParse(value).data ?? []).filter(isCurrent);
    const isLost = current.length === 0;
    // A register also seems lost if the URL has led to another node.
    if (isLost) this.#nodes.forget(witness);
    return { register: this.#mergeRegisters(current), version, isVote: false, incarnation, isLost };
  }

  publish({ sequence, sealed }: Kept, copies: number): Promise<void> {
    return this.#nodes.any((client) => this.#getRing(this.#site).store(client, sequence, sealed, copies));
  }

  /** Stores final entries that only an archive has. They may be far more than the ring is made for. */
  async publishArchived(entries: readonly Kept[], copies: number): Promise<void> {
    for (const { sequence, sealed } of entries)
      await this.#nodes.put(this.#entryKey(this.#site, sequence), sealed, copies);
  }

  /** Whether this node has anything of the chain beyond this state. */
  async hasMore(client: LatticeClient, state: State): Promise<boolean> {
    const page = await this.read(client, state.site, state.head.sequence + 1);
    return page.entries.length > 0 || isBehindPage(state, page);
  }

  /** One page of a chain at one node. @param isKnown whether an entry need not be checked any more */
  async read(
    client: LatticeClient,
    site: string,
    from: number,
    isKnown = (_sequence: number) => false,
  ): Promise<Page> {
    const [inRing, numbered] = await Promise.all([
      this.#getRing(site).readUntilEnd(client, from, from + PAGE),
      this.#readNumbered(client, site, from),
    ]);
    const entries: Entry[] = [];
    for (const [sequence, values] of mergeValues(inRing, numbered.values))
      if (!isKnown(sequence)) entries.push(...this.#entriesIn(values, site, sequence));
    return { entries, checkpoint: numbered.checkpoint };
  }

  /** @returns the book at the newest checkpoint after this state, or else the first entry that is missing */
  async restore(client: LatticeClient, known: State): Promise<Book | number> {
    const { site } = known;
    const stored = await this.#readCheckpoints(client, site, getCheckpointName(known));
    const newer = stored.filter(({ name }) => name > getCheckpointName(known));
    const values = newer.map(({ text }) => jsonIn(text));
    const snapshot = this.#keys.openCheckpoint(values, known);
    if (snapshot === null) return known.head.sequence + 1;
    const book = new Book(this.#keys.genesis, snapshot, site === this.#site);
    if (site !== this.#site) return book;
    const { head } = book.state;
    let next = oldestOf(book.state);
    for (let before = 0; before < next && next <= head.sequence;) {
      before = next;
      const { entries } = await this.read(client, site, next, (sequence) => sequence > head.sequence);
      for (const entry of entries)
        if (entry.sequence === next && entry.previous === (book.entries.at(-1)?.hash ?? entry.previous)) {
          book.remember(entry);
          next += 1;
        }
    }
    // The signed head vouches for all entries before it.
    return book.entries.at(-1)?.hash === head.hash ? book : Math.min(next, head.sequence);
  }

  /**
   * Stores a checkpoint unless the lattice has it, and removes what it replaces.
   *
   * @param isNew it may be on too few disks yet, so it is written in any case
   * @returns `behind`: there is a newer one
   */
  async keepCheckpoint(
    state: State,
    signed: Statement,
    isNew: boolean,
  ): Promise<'kept' | 'repaired' | 'behind'> {
    const name = getCheckpointName(state);
    const text = JSON.stringify(signed);
    const copies = quorumOf(state.witnesses.length);
    const stored = await this.#nodes.any((client) => this.#readCheckpoints(client, this.#site, name));
    if (stored.some((other) => other.name > name)) return 'behind';

    const isLost = !stored.some((other) => other.text === text);
    if (isNew || isLost) {
      const pool = this.#keyOf(this.#site, 'checkpoint/slot/');
      await this.#nodes.any((client) => storeInPool(client, pool, splitCheckpoint(name, text), copies));
    }
    const nameKey = this.#keyOf(this.#site, 'entry/checkpoint');
    if (isNew || (await this.#nodes.any((client) => client.get(nameKey)))?.value !== name)
      await this.#nodes.put(nameKey, name, copies);
    if (!isNew) return isLost ? 'repaired' : 'kept';

    await this.#removeCheckpointsBefore(name);
    await this.#removeEntriesBefore(oldestOf(state));
    return 'kept';
  }

  /**
   * Compares one page of the lattice with our copies. A node may still lack the entries after the last that it has.
   *
   * @returns those that are deleted or overwritten; and those with a final rival, so that our chain is the wrong one
   */
  async scrub(
    entries: readonly Kept[],
    { key, head }: State,
  ): Promise<Record<'lost' | 'contested', readonly Kept[]>> {
    const from = entries[0]?.sequence ?? 0;
    const { stored, last } = await this.#nodes.any((client) =>
      this.#readForScrub(client, from, head.sequence),
    );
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
  #mergeRegisters(all: readonly StoredRegister[]): Register {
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
    // The schema comes first, because comparing two deeply nested values would overflow the stack.
    const wellFormed = values.flatMap((value) => Sealed.safeParse(value).data ?? []);
    // Two nodes may have been given the same entry.
    const distinct = wellFormed.filter(
      (one, i) => wellFormed.findIndex((other) => isDeepStrictEqual(one, other)) === i,
    );
    const entries = distinct.flatMap((value) => this.#keys.openEntry(value, site) ?? []);
    return entries.filter((entry) => entry.sequence === sequence);
  }

  /** @returns one page of our chain, and the last sequence that the node is seen to have */
  async #readForScrub(client: LatticeClient, from: number, head: number) {
    const ring = this.#getRing(this.#site);
    const numbered = await this.#readNumbered(client, this.#site, from);
    const stored = mergeValues(await ring.read(client, from, from + PAGE), numbered.values);
    const last = Math.max(0, ...stored.keys());
    if (last >= Math.min(from + PAGE - 1, head)) return { stored, last };

    // The end of the page is missing. The newest entries show whether the node is merely behind.
    const newest = await ring.read(client, Math.max(from, head - PAGE), head + 1);
    return { stored, last: Math.max(last, ...newest.keys()) };
  }

  /** Reads one page of the keys `entry/<sequence>`. The name of the checkpoint follows the last such page. */
  async #readNumbered(client: LatticeClient, site: string, from: number) {
    const prefix = this.#keyOf(site, 'entry/');
    const values: ValuesBySequence = new Map();
    let checkpoint = '';
    for await (const found of client.list({ prefix, start: this.#entryKey(site, from) })) {
      const name = found.key.slice(prefix.length);
      if (name === 'checkpoint' && typeof found.value === 'string') checkpoint = found.value;
      if (/^\d{12}$/.test(name) && values.set(Number(name), [...valuesOf(found)]).size === PAGE) break;
    }
    return { values, checkpoint };
  }

  /** @returns the checkpoints from this name on, oldest first. The text of one that lacks a part is no valid JSON. */
  async #readCheckpoints(client: LatticeClient, site: string, firstName: string) {
    const prefix = this.#keyOf(site, 'checkpoint/');
    const slots = await readSlots(client, { prefix, start: prefix + firstName });
    const parts = slots.flatMap(({ key, values }) =>
      values.flatMap((value) => parseCheckpointPart(key.slice(prefix.length), value) ?? []),
    );
    const wanted = parts.filter(({ name }) => name >= firstName);
    const ordered = wanted.toSorted((a, b) => a.name.localeCompare(b.name) || a.at - b.at);
    return Array.from(Map.groupBy(ordered, ({ name, digest }) => name + digest).values(), (group) => {
      // Two processes may have stored the same part.
      const texts = new Map(group.map(({ at, text }) => [at, text]));
      return { name: group[0]?.name ?? '', text: [...texts.values()].join('') };
    });
  }

  async #removeCheckpointsBefore(name: string): Promise<void> {
    const prefix = this.#keyOf(this.#site, 'checkpoint/slot/');
    const isOlder = (value: Json): boolean => (CheckpointPart.safeParse(value).data?.name ?? '') < name;
    await this.#nodes.any(async (client) => freeSlots(client, await readSlots(client, { prefix }), isOlder));
    await this.#deleteBefore('checkpoint/', this.#keyOf(this.#site, `checkpoint/${name}`));
  }

  /** After its start, a process goes once around the whole ring, because it does not know what others have left. */
  async #removeEntriesBefore(oldest: number): Promise<void> {
    const ring = this.#getRing(this.#site);
    for (let from = Math.max(this.#freedUntil, oldest - ring.size); from < oldest; from += PAGE) {
      const to = Math.min(from + PAGE, oldest);
      // Only the read may go to several nodes. Freeing a slot at several would cause conflicts.
      const { client, slots } = await this.#nodes.any(async (node) => ({
        client: node,
        slots: await ring.readSlots(node, from, to),
      }));
      await ring.freeBefore(client, slots, oldest);
      this.#freedUntil = to;
    }
    await this.#deleteBefore('entry/', this.#entryKey(this.#site, oldest));
  }

  async #deleteBefore(folder: string, end: string): Promise<void> {
    await this.#nodes.any(async (client) => {
      const keys: string[] = [];
      for await (const key of client.keys({ prefix: this.#keyOf(this.#site, folder), end })) keys.push(key);
      for (let at = 0; at < keys.length; at += DELETES_MAX)
        await client.batch(keys.slice(at, at + DELETES_MAX).map((key) => ({ key, delete: true })));
    });
  }

  #getRing(site: string): Ring {
    return new Ring(this.#keys.genesis, this.#keyOf(site, 'ring/'));
  }

  #entryKey(site: string, sequence: number): string {
    return this.#keyOf(site, `entry/${digitsOf(sequence)}`);
  }

  #keyOf(site: string, rest: string): string {
    return `ledger/${site}/${this.#keys.genesisHash.slice(0, 16)}/${rest}`;
  }
}

/** Whether the page shows that the chain goes on beyond this state, although it lacks the next entry. */
export function isBehindPage(state: State, { entries, checkpoint }: Page): boolean {
  const next = state.head.sequence + 1;
  if (entries.some(({ sequence }) => sequence > next)) return true;
  return entries.length === 0 && checkpoint > getCheckpointName(state);
}

function getCheckpointName({ epoch, head }: State): string {
  return `${digitsOf(epoch)}/${digitsOf(head.sequence)}/`;
}

function splitCheckpoint(name: string, text: string): readonly Json[] {
  const digest = hash('sha256', text).slice(0, 16);
  const parts: Json[] = [];
  for (let at = 0; at < text.length; at += PART_CHARACTERS)
    parts.push({ name, digest, at, text: text.slice(at, at + PART_CHARACTERS) });
  return parts;
}

/** @param key The rest of the key after `checkpoint/`. Release 2.0 has the name and the position there. */
function parseCheckpointPart(key: string, value: Json): z.infer<typeof CheckpointPart> | undefined {
  const [, name, at] = /^(\d{12}\/\d{12}\/)(\d{12})$/.exec(key) ?? [];
  const part = name === undefined ? value : { name, digest: '', at: Number(at), text: value };
  return CheckpointPart.safeParse(part).data;
}

/** @returns the values of both, in the order of their sequences */
function mergeValues(first: ValuesBySequence, second: ValuesBySequence): ValuesBySequence {
  const sequences = [...new Set([...first.keys(), ...second.keys()])].sort((a, b) => a - b);
  return new Map(sequences.map((one) => [one, [...(first.get(one) ?? []), ...(second.get(one) ?? [])]]));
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

function serializeRegister({ register, incarnation }: NonNullable<Call['write']>): Json {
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
