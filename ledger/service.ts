/** Runs the core of one site: feeds it transfers and the chains, performs its effects, and wakes waiting payers. */
import type { KeyObject } from 'node:crypto';
import { EventEmitter } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import type { Logger } from 'winston';
import { LatticeError } from '../client/index.ts';
import { SEQUENCE_MAX, SLOTS_PER_SCAN, type Chains } from './chains.ts';
import { Books, type Decision } from './core/books.ts';
import type { EntryBody, Genesis, Transfer } from './core/schema.ts';
import { Site, type Input } from './core/site.ts';
import type { Keys, Signed } from './keys.ts';

export interface ServiceModules {
  readonly keys: Keys;
  readonly chains: Chains;
  readonly privateKey: KeyObject;
  readonly logger: Logger;
}

/**
 *     starting        it reads the chains
 *     paused          a witness is down, or lacks the last entry
 *     forked          its next slot holds rival entries; an operator must choose
 *     faulty          its own chain breaks the rules
 *     incomplete      an entry is missing: of its own chain, or at the start of any chain
 *     wrong-genesis   its sites have written entries under another genesis
 */
export type Status = 'starting' | 'serving' | 'paused' | 'forked' | 'faulty' | 'incomplete' | 'wrong-genesis';

/** Why a site answers no call: its books may lack payments. */
export interface Refusal {
  readonly status: Extract<Status, 'starting' | 'incomplete' | 'wrong-genesis'>;
  readonly reason: string;
}

/** With `SILENT_READS_MAX`, a silent peer is unreachable after 3 to 4 s. */
const READ_EVERY_MS = 100;
const HEARTBEAT_EVERY_MS = 1_000;
const SCAN_EVERY_MS = 2_000;
/** An append usually takes 20 to 100 ms. */
const PAUSED_AFTER_MS = 2_000;

export class Service {
  readonly site: Site;
  readonly books: Books;
  readonly #modules: ServiceModules;
  /** emits each decision under its id */
  readonly #decisions = new EventEmitter().setMaxListeners(0);
  #hasStarted = false;
  #appendingSince = Infinity;
  /** the first read that has failed since the last good one */
  #unreadSince = Infinity;
  /** the last error of the lattice since the last append */
  #trouble: string | null = null;
  #logged = '';
  /** by site: the entry after its head, if the last read showed it to be missing */
  #gaps = new Map<string, number>();
  /** an entry of our chain that we have applied, and that has been deleted since */
  #deleted: number | null = null;
  /** the prefix of a chain under another genesis */
  #otherChain: string | null = null;
  #scan = { from: 1, dueAt: 0 };

  constructor(modules: ServiceModules, genesis: Genesis, site: string) {
    this.#modules = modules;
    this.books = new Books(genesis, modules.keys.genesisHash);
    this.site = new Site(site, this.books);
  }

  /** A gap in another chain does not stop a site that has started. A cut can leave one, and our share is unaffected. */
  get refusal(): Refusal | null {
    if (this.#otherChain !== null) {
      const reason = `genesis.json has changed, but entries exist under ${this.#otherChain}. Put the original back.`;
      return { status: 'wrong-genesis', reason };
    }
    const gaps = new Map(this.#gaps);
    if (this.#deleted !== null) gaps.set(this.site.name, this.#deleted);
    for (const [site, sequence] of gaps) {
      if (this.#hasStarted && site !== this.site.name) continue;
      const reason = `Entry ${sequence} of ${site} is missing. If it does not arrive, restore it from an export.`;
      return { status: 'incomplete', reason };
    }
    return this.#hasStarted ? null : { status: 'starting', reason: 'The site is reading the chains.' };
  }

  get status(): Status {
    const { refusal } = this;
    if (refusal !== null && refusal.status !== 'starting') return refusal.status;
    if (this.site.replica.violations.has(this.site.name)) return 'faulty';
    if (this.site.isForked) return 'forked';
    if (!this.#hasStarted) return 'starting';
    const isLate = performance.now() - Math.min(this.#appendingSince, this.#unreadSince) > PAUSED_AFTER_MS;
    return isLate || this.site.replica.waiting.has(this.site.name) ? 'paused' : 'serving';
  }

  /** Never ends. The process has no state of its own, so it may be killed at any moment. */
  async run(): Promise<void> {
    await Promise.all([this.#follow(), this.#beat()]);
  }

  /** @returns the decision about its id, which may be about other content; null: none within `waitMs` */
  submit(transfer: Transfer, waitMs: number): Promise<Decision | null> {
    const known = this.books.decisionOf(transfer.id);
    if (known !== undefined) return Promise.resolve(known);
    return new Promise((resolve) => {
      const end = (decision: Decision | null): void => {
        clearTimeout(timer);
        this.#decisions.off(transfer.id, end);
        resolve(decision);
      };
      const timer = setTimeout(end, waitMs, null);
      this.#decisions.on(transfer.id, end);
      this.#step({ type: 'submit', transfer });
    });
  }

  receiptOf({ id, from, to, amount, sequence, hash }: Decision): Signed {
    const body = { signer: this.site.name, transfer: { id, from, to, amount }, sequence, entry: hash };
    return this.#modules.keys.sign('receipt', body, this.#modules.privateKey);
  }

  #step(input: Input): void {
    for (const effect of this.site.step(input)) {
      // An unexpected error of the append ends the process.
      if (effect.type === 'append') void this.#append(effect.body);
      else this.#decisions.emit(effect.decision.id, effect.decision);
    }
  }

  async #append(body: EntryBody): Promise<void> {
    const { chains, keys, privateKey } = this.#modules;
    this.#appendingSince = performance.now();
    const final = await chains.append(body, keys.sign('entry', body, privateKey), this.#failed);
    [this.#appendingSince, this.#trouble] = [Infinity, null];
    this.#step({ type: 'appended', sequence: body.sequence, final });
  }

  async #follow(): Promise<never> {
    const { books, site } = this;
    const applied = (): number => books.sites.reduce((count, name) => count + books.headOf(name).sequence, 0);
    for (;;) {
      const before = applied();
      try {
        if (performance.now() >= this.#scan.dueAt) await this.#scanLattice();
        let hasUnread = false;
        const gaps = new Map<string, number>();
        for (const name of books.sites.filter((one) => !site.replica.violations.has(one))) {
          // A chain that waits for another one needs only its heartbeat, which lies behind all entries.
          const isWaiting = site.replica.waiting.has(name);
          const read = await this.#modules.chains.read(
            name,
            isWaiting ? SEQUENCE_MAX : books.headOf(name).sequence + 1,
          );
          this.#step(read);
          if (read.missing !== undefined) gaps.set(name, read.missing);
          hasUnread ||= isWaiting || read.heartbeat === undefined;
        }
        [this.#unreadSince, this.#gaps] = [Infinity, gaps];
        if (hasUnread && applied() > before) continue;
        this.#hasStarted ||= gaps.size === 0;
      } catch (error) {
        this.#unreadSince = Math.min(this.#unreadSince, performance.now());
        this.#failed(error);
      }
      this.#logChanges();
      await pause(READ_EVERY_MS);
    }
  }

  /** Looks for what following the chains cannot show. Each call checks the next part of our chain, in a circle. */
  async #scanLattice(): Promise<void> {
    const { chains } = this.#modules;
    this.#otherChain = await chains.chainOfOtherGenesis();
    const { from } = this.#scan;
    const head = this.books.headOf(this.site.name).sequence;
    const to = Math.min(head, from + SLOTS_PER_SCAN - 1);
    this.#deleted = await chains.firstMissing(this.site.name, from, to);
    this.#scan = {
      from: this.#deleted ?? (to < head ? to + 1 : 1),
      dueAt: performance.now() + SCAN_EVERY_MS,
    };
  }

  async #beat(): Promise<never> {
    const { name } = this.site;
    for (;;) {
      if (this.status === 'serving')
        await this.#modules.chains.beat(name, this.books.headOf(name).sequence).catch(this.#failed);
      await pause(HEARTBEAT_EVERY_MS);
    }
  }

  readonly #failed = (error: unknown): void => {
    if (!(error instanceof LatticeError)) throw error;
    this.#trouble = error.message;
  };

  #logChanges(): void {
    const { status, site, books } = this;
    const frozen = books.sites.filter((name) => !site.isReachable(name));
    const violations = [...site.replica.violations.values()];
    const reason = this.refusal?.reason;
    const missing = Object.fromEntries([...this.#gaps].filter(([name]) => frozen.includes(name)));
    const state = JSON.stringify([status, reason, frozen, missing, violations]);
    if (state === this.#logged) return;
    this.#logged = state;
    const needsOperator = ['forked', 'incomplete', 'wrong-genesis'].includes(status) || violations.length > 0;
    const level = needsOperator ? 'error' : status === 'serving' ? 'info' : 'warn';
    const trouble = status === 'serving' ? null : this.#trouble;
    const sequence = books.headOf(site.name).sequence;
    this.#modules.logger.log(level, 'status changed', {
      status,
      reason,
      sequence,
      frozen,
      missing,
      violations,
      trouble,
    });
  }
}
