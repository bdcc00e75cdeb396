/** Runs the core of one process: feeds it transfers and the chains, performs its effects, and wakes waiting payers. */
import { EventEmitter } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { LRUCache } from 'lru-cache';
import type { Logger } from 'winston';
import { LatticeError, type LatticeClient } from '../client/index.ts';
import { ArchiveImport } from './archive-import.ts';
import { writeArchiveFile } from './archive.ts';
import { Archiver } from './archiver.ts';
import { Chains, isBehindPage, PAGE } from './chains.ts';
import type { Kept, Place } from './core/book.ts';
import type { Entry } from './core/schema.ts';
import { Site, TICK_MS, type Effect, type Input, type Status } from './core/site.ts';
import { quorumOf, type State } from './core/state.ts';
import type { Directory } from './directory.ts';
import type { Keys, Receipt, Statement } from './keys.ts';
import { pathOf, treeOf, type Tree } from './merkle.ts';
import { isNodeFull, type Nodes } from './nodes.ts';

export interface ServiceModules {
  readonly keys: Keys;
  readonly nodes: Nodes;
  readonly directory: Directory;
  readonly logger: Logger;
}

export interface ServiceOptions {
  readonly site: string;
  /** a directory */
  readonly archive: string;
}

type Checkpoint = Extract<Effect, { type: 'checkpoint' }>;

/** Then another node is asked too. */
const SLOW_READ_MS = 400;
const UPKEEP_EVERY_MS = 3_000;
const IMPORT_EVERY_MS = 1_000;
/** The status names a full node for this long after it has refused a write. A refused write is repeated sooner. */
const FULL_NODE_MS = 10_000;

/** The process needs no state of its own to start, so it may be killed at any moment. */
export class Service {
  readonly site: Site;
  readonly keys: Keys;
  /** `advanced`: with the new entry of our chain, or null. `repaired`: a key of the lattice was written again */
  readonly events = new EventEmitter<{ advanced: [Entry | null]; repaired: [] }>().setMaxListeners(0);
  readonly #modules: ServiceModules;
  readonly #chains: Chains;
  readonly #archiveImport: ArchiveImport;
  readonly #archiver: Archiver;
  /** by site: the nodes that are being asked for its chain, and since when */
  readonly #reads = new Map<string, { readonly asked: Map<LatticeClient, number>; turn: number }>();
  /** sites whose checkpoint is being read */
  readonly #restoring = new Set<string>();
  /** by the hash of an entry. Payers mostly ask for the latest ones. */
  readonly #receipts = new LRUCache<string, { readonly statement: Statement; readonly tree: Tree }>({
    max: 32,
  });
  /** segments that are not archived yet come first */
  #archiving: Promise<unknown> = Promise.resolve();
  /** the latest whose segments are in the archive or its backlog */
  #checkpoint: { readonly state: State; readonly signed: Statement; isNew: boolean } | null = null;
  #scrubFrom = 0;
  /** The entry of our chain that the lattice has lacked since the chain last advanced. */
  #gap: number | null = null;
  /** the last error of the lattice */
  #trouble: string | null = null;
  /** The last time that a node refused a write for lack of room, and its advice. */
  #fullNode = { at: -Infinity, message: '' };
  #logged = '';

  constructor(modules: ServiceModules, options: ServiceOptions) {
    const { keys, nodes, directory } = modules;
    [this.#modules, this.keys] = [modules, keys];
    this.#chains = new Chains(keys, nodes, options.site);
    this.#archiveImport = new ArchiveImport({ ...modules, chains: this.#chains }, options.archive);
    this.#archiver = new Archiver(
      {
        writeFile: (file) => writeArchiveFile(options.archive, file),
        backlog: this.#chains.backlog,
        logger: modules.logger,
      },
      { site: options.site },
    );
    this.site = new Site(
      {
        genesis: keys.genesis,
        genesisHash: keys.genesisHash,
        hasKey: (key) => directory.privateKeyOf(key) !== undefined,
        seal: (body) => keys.seal(body, this.#privateKey(body.key)),
        random: Math.random,
      },
      options.site,
    );
  }

  get status(): Status {
    const now = performance.now();
    const status = this.site.statusAt(now);
    if (status.status === 'serving' || now - this.#fullNode.at > FULL_NODE_MS) return status;
    return { ...status, reason: `${status.reason} A node is full: ${this.#fullNode.message}` };
  }

  /** What is wrong with the archive, or null if it works. Payments go on either way. */
  get archiveAlarm(): string | null {
    return this.#archiver.alarm;
  }

  /** Never ends. An error that is neither the lattice's nor the archive's ends the process. */
  async run(): Promise<void> {
    const every = async (ms: number, turn: () => unknown): Promise<never> => {
      for (;;) await Promise.all([turn(), pause(ms)]);
    };
    await Promise.all([
      every(TICK_MS, () => this.#tick()),
      every(UPKEEP_EVERY_MS, () => this.#upkeep().catch(this.#failed)),
      every(UPKEEP_EVERY_MS, () => this.#archiver.catchUp().catch(this.#failed)),
      every(IMPORT_EVERY_MS, () => this.#importArchive().catch(this.#failed)),
    ]);
  }

  /** Steps the core, and resolves when `isDone` or after `waitMs`. */
  submit(
    input: Extract<Input, { type: 'submit' | 'order' }>,
    waitMs: number,
    isDone: () => boolean,
  ): Promise<void> {
    this.#step(input);
    return this.until(isDone, waitMs);
  }

  /** Resolves when `isDone` or after `waitMs`. It asks again whenever a book has advanced. */
  until(isDone: () => boolean, waitMs: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer);
        this.events.off('advanced', check);
        resolve();
      };
      const check = (): void => (isDone() ? end() : undefined);
      const timer = setTimeout(end, waitMs);
      this.events.on('advanced', check);
      check();
    });
  }

  hasKey(publicKey: string): boolean {
    return this.#modules.directory.privateKeyOf(publicKey) !== undefined;
  }

  /** @returns why a recovery after the current head could lose archived entries, or null if it cannot */
  findRecoveryProblem(): string | null {
    const { book } = this.site;
    return book === undefined ? null : this.#archiveImport.findRecoveryProblem(book.state);
  }

  /** How many of these witnesses it cannot find. */
  async countUnknown(witnesses: readonly string[]): Promise<number> {
    const found = await Promise.allSettled(witnesses.map((one) => this.#modules.nodes.named(one)));
    return found.filter(({ status }) => status === 'rejected').length;
  }

  /** All receipts of an entry share one signature. */
  receiptOf({ entry: { hash, sealed }, index }: Place, state: State): Receipt {
    const { header, operations } = sealed;
    const signed = this.#receipts.get(hash) ?? {
      statement: this.sign('receipt', header, state),
      tree: treeOf(operations),
    };
    this.#receipts.set(hash, signed);
    return {
      ...signed.statement,
      operation: operations[index] ?? '',
      index,
      path: pathOf(signed.tree, index),
    };
  }

  sign(kind: 'receipt' | 'head' | 'checkpoint', payload: string, { key, authority }: State): Statement {
    return {
      payload,
      signature: this.keys.sign(kind, payload, this.#privateKey(key)),
      ...(authority && { authority }),
    };
  }

  #step(input: Input): void {
    for (const effect of this.site.step(input, performance.now(), Date.now())) void this.#perform(effect);
  }

  async #perform(effect: Effect): Promise<void> {
    switch (effect.type) {
      case 'call': {
        const reading = await this.#chains.call(effect).catch(this.#failed);
        return this.#step({ type: 'answered', acceptor: effect.acceptor, reading });
      }
      case 'read-clock': {
        const report = await this.#modules.nodes.readClock(effect.witness).catch(this.#failed);
        if (report !== null) this.#step({ type: 'clock', witness: effect.witness, report });
        return;
      }
      case 'publish':
        while ((await this.#chains.publish(effect.entry, effect.copies).catch(this.#failed)) === null)
          await pause(TICK_MS);
        return this.#step({ type: 'published', sequence: effect.entry.sequence });
      case 'read':
        return this.#read(effect.site);
      case 'advanced':
        this.#gap = null;
        return void this.events.emit('advanced', effect.entry);
      case 'checkpoint':
        return void (await (this.#archiving = this.#archiving.then(() => this.#archive(effect))));
    }
  }

  #tick(): void {
    this.#step({ type: 'tick' });
    this.#logChanges();
  }

  /** Asks the nodes in turn, so that one that is behind or frozen only slows it down. */
  async #read(site: string): Promise<void> {
    const { clients } = this.#modules.nodes;
    const reads = this.#reads.get(site) ?? { asked: new Map<LatticeClient, number>(), turn: 0 };
    this.#reads.set(site, reads);
    if (
      this.#restoring.has(site) ||
      performance.now() - Math.max(-Infinity, ...reads.asked.values()) < SLOW_READ_MS
    )
      return;
    const idle = clients.filter((one) => !reads.asked.has(one));
    const client = idle[(reads.turn += 1) % idle.length];
    if (client === undefined) return;
    const head = (): number => this.site.books.get(site)?.state.head.sequence ?? 0;
    const before = head();
    reads.asked.set(client, performance.now());
    try {
      const page = await this.#chains.read(client, site, before + 1, (sequence) => sequence <= head());
      this.#step({ type: 'read', site, entries: page.entries });
      // The entries before a gap may have gone to the archive.
      const state = this.site.books.get(site)?.state;
      if (state !== undefined && isBehindPage(state, page)) await this.#restore(client, site);
    } catch (error) {
      this.#failed(error);
    }
    reads.asked.delete(client);
    if (head() >= before + PAGE) await this.#read(site);
  }

  async #restore(client: LatticeClient, site: string): Promise<void> {
    const known = this.site.books.get(site)?.state;
    if (known === undefined || this.#restoring.has(site)) return;
    this.#restoring.add(site);
    const book = await this.#chains.restore(client, known).finally(() => this.#restoring.delete(site));
    if (typeof book !== 'number') this.#step({ type: 'checkpoint', book });
    else if (site === this.site.name) {
      this.#gap = book;
      this.#step({ type: 'gap', sequence: book });
    }
  }

  /** Only a process that waits for a recovery imports: it has never started, and too few witnesses can vote. */
  async #importArchive(): Promise<void> {
    const { book, hasStarted, proposer } = this.site;
    if (book === undefined || hasStarted || proposer.voters >= quorumOf(book.state.witnesses.length)) return;
    await this.#archiveImport.publishMissingEntries(book.state, this.#gap);
  }

  async #archive({ snapshot, segments }: Checkpoint): Promise<void> {
    const { state } = snapshot;
    const copies = quorumOf(state.witnesses.length);
    while ((await this.#archiver.store(segments, copies).catch(this.#failed)) === null)
      await pause(UPKEEP_EVERY_MS);
    if (this.hasKey(state.key))
      this.#checkpoint = {
        state,
        signed: this.sign('checkpoint', JSON.stringify(snapshot), state),
        isNew: true,
      };
  }

  /** Stores the checkpoint, which lets older entries go. Then it checks the next page of our chain, in a circle. */
  async #upkeep(): Promise<void> {
    const [checkpoint, { book }] = [this.#checkpoint, this.site];
    if (book === undefined || !this.site.hasStarted || this.status.status === 'forked') return;
    if (checkpoint !== null) {
      const result = await this.#chains.keepCheckpoint(checkpoint.state, checkpoint.signed, checkpoint.isNew);
      if (result === 'behind') return;
      checkpoint.isNew = false;
      if (result === 'repaired') this.#repaired('checkpoint', checkpoint.state.head);
    }
    const page = book.entries.filter(({ sequence }) => sequence >= this.#scrubFrom).slice(0, PAGE);
    this.#scrubFrom = page.length < PAGE ? 0 : (page.at(-1)?.sequence ?? 0) + 1;
    if (page.length === 0) return;
    const { lost, contested } = await this.#chains.scrub(page, book.state);
    if (contested[0] !== undefined) return this.#step({ type: 'forked', sequence: contested[0].sequence });
    // Meanwhile a checkpoint may have replaced some.
    for (const entry of lost.filter((one) => this.site.book?.entries.includes(one))) {
      await this.#chains.publish(entry, quorumOf(book.state.witnesses.length));
      this.#repaired('entry', entry);
    }
  }

  #repaired(what: string, { sequence }: Pick<Kept, 'sequence'>): void {
    this.#modules.logger.warn('a missing or overwritten value was written again', { what, sequence });
    this.events.emit('repaired');
  }

  #privateKey(publicKey: string) {
    const key = this.#modules.directory.privateKeyOf(publicKey);
    if (key === undefined) throw new Error(`no key file has ${publicKey}`);
    return key;
  }

  readonly #failed = (error: unknown): null => {
    if (!(error instanceof LatticeError)) throw error;
    this.#trouble = error.message;
    if (isNodeFull(error)) this.#noteFullNode(error.message);
    return null;
  };

  /** The message has counters. Keeping the first one avoids a new status, and so a log line, for every retry. */
  #noteFullNode(message: string): void {
    const at = performance.now();
    const isKnown = at - this.#fullNode.at <= FULL_NODE_MS;
    this.#fullNode = { at, message: isKnown ? this.#fullNode.message : message };
  }

  #logChanges(): void {
    const { site, status } = this;
    const unreachable = [...site.books.keys()].filter((name) => !site.isReachable(name));
    const facts = {
      ...status,
      witnesses: site.proposer.reachable,
      lostRegisters: site.proposer.lost,
      unreachable,
      troubles: [...site.troubles.values()],
    };
    // The reason for a wrong clock has a number of seconds, which may change all the time.
    const summary = JSON.stringify({ ...facts, ...(status.status === 'wrong-clock' && { reason: '' }) });
    if (summary === this.#logged) return;
    this.#logged = summary;
    const needsOperator =
      ['incomplete', 'wrong-clock', 'no-key', 'forked'].includes(status.status) || site.troubles.size > 0;
    const isDegraded = status.status === 'paused' || facts.lostRegisters.length > 0;
    const level = needsOperator ? 'error' : isDegraded ? 'warn' : 'info';
    this.#modules.logger.log(level, 'status changed', { ...facts, lastError: this.#trouble });
    this.#trouble = null;
  }
}
