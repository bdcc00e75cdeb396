/** The ledger's core in virtual time: processes, registers and published entries, with calls that are late or lost. */
import assert from 'node:assert/strict';
import { createSeededRandom } from '../../../chaos/core/util/random.ts';
import { createInitialSnapshots, Book, parseDecision, type BookSnapshot } from '../../core/book.ts';
import {
  BLANK_REGISTER,
  type RegisterCall,
  type RegisterReading,
  type Register,
} from '../../core/proposer.ts';
import { Order } from '../../core/schema.ts';
import type { Entry, EntryBody, Genesis, Outcome, Transfer } from '../../core/schema.ts';
import { Site, TICK_INTERVAL_MS, type SiteEffect, type SiteInput } from '../../core/site.ts';
import { getOldestRetainedSequence } from '../../core/state.ts';

const EPOCH_MS = 1_800_000_000_000;
export const WITNESSES = { north: ['n1', 'n2', 'n5'], south: ['n3', 'n4', 'n5'] };

interface StoredRegister {
  readonly register: Register;
  readonly version: string;
  readonly incarnation: string;
}

/** Ana and Bia each have 100 at each site. */
export class World {
  now = 0;
  /** two for each site, in the order north, north, south, south */
  readonly processes: Site[];
  /** by site: every entry that a process has applied. Another one with the same sequence fails an assertion */
  readonly chains = new Map<string, Entry[]>();
  /** witnesses that do not answer */
  readonly down = new Set<string>();
  /** how far the clock of a process or a witness is ahead, in ms */
  readonly clockErrors = new Map<Site | string, number>();
  /** how far the monotonic clock of a process has jumped ahead, in ms */
  readonly monotonicErrors = new Map<Site, number>();
  /** No site reads another's chain. */
  isCut = false;
  /** the share of calls that fail, before or after their effect */
  loss = 0;
  readonly random: () => number;
  readonly genesis: Genesis;
  /** by site and name */
  readonly registers = new Map<string, StoredRegister>();
  /** by witness; absent: it has never lost records */
  readonly incarnations = new Map<string, string>();
  /** by site, then by sequence */
  readonly published = new Map<string, Map<number, Entry>>();
  readonly #checkpoints = new Map<string, BookSnapshot>();
  #events: { readonly at: number; readonly run: () => void }[] = [];
  #count = 0;

  constructor({ seed = 1, checkpointEvery = 20_000, witnesses = WITNESSES } = {}) {
    this.random = createSeededRandom(seed);
    this.genesis = {
      version: 2,
      operator_key: 'o'.repeat(43),
      checkpoint_every: checkpointEvery,
      sites: Object.entries(witnesses).map(([name, own]) => ({
        name,
        public_key: keyOf(name),
        witnesses: own,
      })),
      accounts: ['ana', 'bia'].map((name) => ({ name, shares: [100, 100] })),
    };
    this.processes = ['north', 'north', 'south', 'south'].map((site) => this.start(site));
    this.run(1_000);
  }

  /** It lives while it is in `processes`. */
  start(site: string): Site {
    const signEntry = (body: EntryBody): Entry => {
      const sealed = {
        header: '',
        signature: '',
        operations: body.operations.map((one) => JSON.stringify(one)),
      };
      const hash = String((this.#count += 1)).padStart(64, '0');
      return { ...body, root: '', count: body.operations.length, hash, sealed };
    };
    const { genesis, random } = this;
    const process = new Site(
      { genesis, genesisHash: 'genesis', hasKey: () => true, signEntry, random },
      site,
    );
    const tick = (): void => {
      if (!this.processes.includes(process)) return;
      this.step(process, { type: 'tick' });
      this.#after(TICK_INTERVAL_MS, tick);
    };
    this.#after(random() * TICK_INTERVAL_MS, tick);
    return process;
  }

  restart(at: number): void {
    this.processes[at] = this.start(this.process(at).name);
  }

  /** The witness notices that it has lost its records. The lattice returns those that `copies` has. */
  loseRecords(witness: string, copies: ReadonlyMap<string, StoredRegister> = new Map()): void {
    this.incarnations.set(witness, String((this.#count += 1)));
    for (const key of this.registers.keys()) {
      if (!key.endsWith(`/${witness}`)) continue;
      const copy = copies.get(key);
      if (copy === undefined) this.registers.delete(key);
      else this.registers.set(key, copy);
    }
  }

  process(at: number): Site {
    return this.processes[at] ?? assert.fail(`there is no process ${at}`);
  }

  /** From Ana to Bia, under a new id. */
  transfer(at: number, amount: number, secondsLeft = 30): Transfer {
    const deadline = Math.ceil((EPOCH_MS + this.now) / 1_000) + secondsLeft;
    this.#count += 1;
    return {
      id: `${this.process(at).name}.${deadline}.${this.#count}`,
      from: 'ana',
      to: 'bia',
      amount,
    };
  }

  submit(at: number, transfer: Transfer): Transfer {
    if (this.process(at).hasStarted) this.step(this.process(at), { type: 'submit', transfers: [transfer] });
    return transfer;
  }

  pay(at: number, amount: number, waitMs = 2_000): Outcome | undefined {
    const { id } = this.submit(at, this.transfer(at, amount));
    this.run(waitMs);
    return this.outcomeAt(at, id);
  }

  order(at: number, action: object): void {
    const { name: site, book } = this.process(at);
    const order = Order.parse({ site, number: (book?.state.orders ?? 0) + 1, ...action });
    this.step(this.process(at), { type: 'order', order: { order, signature: String((this.#count += 1)) } });
  }

  outcomeAt(at: number, id: string): Outcome | undefined {
    const place = this.process(at).book?.findDecisionLocation(id);
    return place && parseDecision(place.entry.sealed, place.index).outcome;
  }

  run(ms: number): void {
    const until = this.now + ms;
    for (let next; (next = this.#events[0]) !== undefined && next.at <= until;) {
      this.#events.shift();
      this.now = next.at;
      next.run();
    }
    this.now = until;
  }

  step(process: Site, input: SiteInput): void {
    if (!this.processes.includes(process)) return;
    for (const effect of process.step(input, this.#readMonotonicClock(process), this.#readClock(process)))
      this.#perform(process, effect);
  }

  #perform(process: Site, effect: SiteEffect): void {
    const { name: site } = process;
    switch (effect.type) {
      case 'call': {
        const { acceptor } = effect;
        const isLost = (): boolean =>
          this.down.has(acceptor.split('/')[1] ?? '') || this.random() < this.loss;
        const answer = (reading: Extract<SiteInput, { type: 'answered' }>['reading']): void =>
          this.#soon(() => this.step(process, { type: 'answered', acceptor, reading }));
        return this.#soon(() => {
          if (isLost()) return answer(null);
          const reading = this.#call(site, effect);
          answer(isLost() ? null : reading);
        });
      }
      case 'read-clock': {
        const { witness } = effect;
        const requestedAt = this.#readMonotonicClock(process);
        return this.#soon(() => {
          if (this.down.has(witness) || this.random() < this.loss) return;
          const earliestMs = this.#readClock(witness);
          const report = { earliestMs, latestMs: earliestMs + 1, requestedAt };
          this.#soon(() => this.step(process, { type: 'clock', witness, report }));
        });
      }
      case 'publish':
        return this.#soon(() => {
          const { sequence } = effect.entry;
          const entry =
            this.chains.get(site)?.[sequence - 1] ?? assert.fail('only final entries are published');
          // A killed process may not get this far.
          if (!this.processes.includes(process)) return;
          this.published.set(
            site,
            (this.published.get(site) ?? new Map<number, Entry>()).set(sequence, entry),
          );
          this.#soon(() => this.step(process, { type: 'published', sequence }));
        });
      case 'read':
        return this.#read(process, effect.site);
      case 'advanced': {
        if (effect.entry === null) return;
        const chain = this.chains.get(site) ?? [];
        this.chains.set(site, chain);
        const { sequence, hash } = effect.entry;
        const firstEntry = chain[sequence - 1] ?? effect.entry;
        chain[sequence - 1] = firstEntry;
        return assert.equal(firstEntry.hash, hash, `${site} has two final entries ${sequence}`);
      }
      case 'checkpoint': {
        const { state } = effect.snapshot;
        if (state.head.sequence <= (this.#checkpoints.get(site)?.state.head.sequence ?? 0)) return;
        this.#checkpoints.set(site, effect.snapshot);
        const stored = this.published.get(site);
        for (const sequence of stored?.keys() ?? [])
          if (sequence < getOldestRetainedSequence(state)) stored?.delete(sequence);
      }
    }
  }

  #readClock(owner: Site | string): number {
    return Math.floor(EPOCH_MS + this.now + (this.clockErrors.get(owner) ?? 0));
  }

  #readMonotonicClock(process: Site): number {
    return this.now + (this.monotonicErrors.get(process) ?? 0);
  }

  #call(site: string, { acceptor, write }: RegisterCall): RegisterReading {
    const key = `${site} ${acceptor}`;
    const isWritten = write !== null && write.version === (this.registers.get(key)?.version ?? null);
    if (isWritten) this.registers.set(key, { ...write, version: String((this.#count += 1)) });

    const stored = this.registers.get(key);
    if (stored === undefined)
      return { register: BLANK_REGISTER, version: null, isVote: false, incarnation: null, isLost: false };
    const incarnation = this.incarnations.get(acceptor.split('/')[1] ?? '') ?? '';
    const isLost = stored.incarnation !== incarnation;
    const register = isLost ? BLANK_REGISTER : stored.register;
    return { register, version: stored.version, isVote: isWritten && !isLost, incarnation, isLost };
  }

  #read(process: Site, site: string): void {
    this.#soon(() => {
      const head = process.books.get(site)?.state.head.sequence ?? 0;
      const isHidden = this.isCut && site !== process.name;
      const stored = isHidden ? [] : [...(this.published.get(site)?.values() ?? [])];
      const entries = stored
        .filter(({ sequence }) => sequence > head)
        .toSorted((a, b) => a.sequence - b.sequence);
      this.step(process, { type: 'read', site, entries });
      const snapshot = this.#checkpoints.get(site);
      if (snapshot === undefined || (entries[0]?.sequence ?? 0) <= head + 1) return;
      const book = new Book(
        this.genesis,
        JSON.parse(JSON.stringify(snapshot)) as BookSnapshot,
        site === process.name,
      );
      const remembered = this.chains
        .get(site)
        ?.slice(getOldestRetainedSequence(book.state) - 1, book.state.head.sequence);
      for (const entry of remembered ?? []) book.retainEntry(entry);
      this.step(process, { type: 'checkpoint', book });
    });
  }

  /** Mostly a few milliseconds; under loss, sometimes as long as a frozen process sleeps. */
  #soon(run: () => void): void {
    this.#after(this.random() * (this.random() < this.loss ? 1_500 : 10), run);
  }

  #after(ms: number, run: () => void): void {
    const at = this.now + ms;
    this.#events.splice(this.#events.findLastIndex((one) => one.at <= at) + 1, 0, { at, run });
  }
}

export function keyOf(name: string): string {
  return name.padEnd(43, 'A');
}

/** The shares that follow from whole chains. @throws if an entry breaks the rules */
export function replayed({ genesis, chains }: World): readonly Book[] {
  return createInitialSnapshots(genesis, 'genesis').map((snapshot) => {
    const book = new Book(genesis, snapshot, true);
    for (const entry of chains.get(snapshot.state.site) ?? []) assert.equal(book.apply(entry), null);
    return book;
  });
}
