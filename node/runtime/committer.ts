/**
 * Makes the core's changes durable, and only then releases the effects that depend on them: replies, gossip, questions
 * and answers (ADR 2).
 *
 * It also batches work, because a step and a commit cost about as much for thirty records as for one (ADR 10). The
 * writes of one turn of the event loop become one step; the steps of one turn become one commit. While a commit is
 * under way, the next group gathers. Gossiped records wait longer, unless somebody needs them (deferral.ts).
 *
 * A commit that fails is tried again until it succeeds. Meanwhile its writers and all later ones are refused, and
 * members are told nothing that is not durable. A writer that was refused cannot know whether its write will take
 * effect. A commit that takes too long counts as failed until it ends.
 */
import { StorageFailedError } from '../errors.ts';
import type { Clock, Keeper, Logger } from '../ports.ts';
import type { Effect, WriteRequest } from '../protocol/inputs-effects.ts';
import type { Digest, RecordId } from '../protocol/ids.ts';
import type { ReadView } from '../protocol/read-view.ts';
import { recalled } from '../protocol/state/former-record.ts';
import { MetadataLog, type MetadataUpdate } from '../protocol/state/metadata-log.ts';
import type { SignedRecord } from '../protocol/state/record.ts';
import { CommitGroup, type HeldEffect } from './commit-group.ts';
import { Company, COMPANY_DEFAULTS, type CompanyOptions } from './company.ts';
import { Deferral, DEFERRAL_DEFAULTS, type DeferralOptions } from './deferral.ts';
import { Watchdog } from './watchdog.ts';

export interface CommitterOptions {
  /**
   * This many waiting entries are stepped at once, before the turn ends. Entries stepped together share one signature
   * (ADR 30). Default 64, 2 ms: compared with 16, a write takes a tenth less processor time, and members verify a
   * quarter as many signatures.
   */
  readonly stepEntries: number;
  /**
   * This many records start a commit at once, before the turn ends. Default 32, measured: 16 loses 3 %; with 64 the
   * node is idle during the commit (ADR 10). A larger step is committed whole.
   */
  readonly commitRecords: number;
  /** A smaller group keeps growing while every turn adds records, but at most this long. Default 2 ms, a guess. */
  readonly gatherMsMax: number;
  /** Pause before a failed commit is tried again. Default 500 ms. */
  readonly retryMs: number;
  /** A commit that takes longer counts as failed. Default 10 s, a guess; CockroachDB ends its process after 20 s. */
  readonly stallMs: number;
  readonly company: CompanyOptions;
  readonly deferral: DeferralOptions;
}

export const COMMITTER_DEFAULTS: CommitterOptions = {
  stepEntries: 64,
  commitRecords: 32,
  gatherMsMax: 2,
  retryMs: 500,
  stallMs: 10_000,
  company: COMPANY_DEFAULTS,
  deferral: DEFERRAL_DEFAULTS,
};

export interface CommitterModules {
  readonly core: ReadView;
  readonly keeper: Keeper;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Steps the core with these writes, whose effects come back through `persist` and `release`. */
  readonly step: (writes: readonly WriteRequest[]) => void;
  readonly perform: (effect: HeldEffect) => void;
  /** Performs an effect without the records that are not durable. */
  readonly performDurable: (effect: Exclude<HeldEffect, { readonly type: 'reply' }>) => void;
  readonly refuse: (request: number, failure: Error) => void;
  /** duration of a commit */
  readonly committed?: (seconds: number) => void;
  /** Called when a group is durable. Everything stepped since then is in the next group. */
  readonly kept?: (group: Pick<CommitGroup, 'before' | 'changedKeys'>) => void;
}

export interface RootAndSize {
  readonly root: Digest;
  readonly size: number;
}

export class Committer {
  readonly #modules: CommitterModules;
  readonly #options: CommitterOptions;
  /** writes that were not stepped yet, and how many entries they have */
  #writes: WriteRequest[] = [];
  #entries = 0;
  /** writes that were stepped since the last commit began */
  #stepped = 0;
  readonly #company: Company;
  readonly #deferral: Deferral;
  readonly #watchdog: Watchdog;
  readonly #metadata = new MetadataLog();
  /** a step is scheduled for the end of this turn */
  #isStepDue = false;
  /** cancels the wait for more writes */
  #stopWaiting: (() => void) | null = null;
  #gathering: CommitGroup | null = null;
  #committing: CommitGroup | null = null;
  #isRunning = false;
  #isStopping = false;
  #failure: Error | null = null;
  #durableState: RootAndSize;
  /** ends the wait for more records */
  #leave = (): void => undefined;

  constructor(modules: CommitterModules, options: CommitterOptions) {
    this.#modules = modules;
    this.#options = options;
    this.#company = new Company(options.company);
    this.#deferral = new Deferral(modules.clock, options.deferral);
    this.#watchdog = new Watchdog(modules.clock, options.stallMs, () => {
      const detail = `a write to the disk has not ended within ${options.stallMs} ms`;
      this.#fail(new StorageFailedError({ code: 'STALLED', detail }));
    });
    this.#durableState = this.#state();
  }

  /** Why the last commit failed, while it is tried again; null when the store accepts commits. */
  get failure(): Error | null {
    return this.#failure;
  }

  /**
   * Root and number of keys of the last commit that succeeded, or of the start. During back-to-back commits of other
   * members' records, it may be that of an earlier commit.
   */
  get durableState(): RootAndSize {
    return this.#durableState;
  }

  /** The approximate size of the records that wait for the next commit. */
  get backlogBytes(): number {
    return this.#gathering?.bytes ?? 0;
  }

  /** Steps a write within this turn, after the commit under way, or a little later together with other writes. */
  write(request: WriteRequest): void {
    this.#writes.push(request);
    this.#entries += request.entries.length;
    if (this.#entries >= this.#options.stepEntries) this.stepWrites();
    else if (this.#committing === null) this.#stepSoon();
  }

  /** Steps the writes that wait. */
  stepWrites(): void {
    this.#isStepDue = false;
    if (this.#writes.length === 0) return;
    const writes = this.#writes.filter((write) => !this.#refuseIfLate(write));
    this.#writes = [];
    this.#entries = 0;
    this.#stepped += writes.length;
    this.#stopWaiting?.();
    this.#stopWaiting = null;
    if (writes.length === 0) return;
    if (this.#failure !== null) {
      for (const { request } of writes) this.#modules.refuse(request, this.#failure);
      return;
    }
    this.#modules.step(writes);
    for (const { request, acks } of writes) if (acks !== null) this.#gathering?.requests.add(request);
  }

  /**
   * A write may wait for any time, in a socket or behind a stalled commit, and gets its stamp only when it is stepped.
   * Meanwhile its client may have given up and written newer values at another node.
   */
  #refuseIfLate({ request, deadlineMs }: WriteRequest): boolean {
    const { clock, perform } = this.#modules;
    if (deadlineMs === undefined || clock.wallMs() <= deadlineMs) return false;
    perform({ type: 'reply', request, outcome: { ok: false, reason: 'late' } });
    return true;
  }

  /** Steps the writes that wait at the end of this turn, unless others are worth waiting for. */
  #stepSoon(): void {
    if (this.#company.suffices(this.#writes.length)) {
      if (!this.#isStepDue) setImmediate(() => this.stepWrites());
      this.#isStepDue = true;
      return;
    }
    this.#stopWaiting ??= this.#modules.clock.after(this.#company.waitMsMax, () => {
      this.#stopWaiting = null;
      this.#company.giveUp();
      if (this.#committing === null) this.stepWrites();
    });
  }

  /** Adds a step's changes to the group that is committed next. @param mayWait see deferral.ts */
  persist(effect: Extract<Effect, { readonly type: 'persist' }>, mayWait: boolean): void {
    this.#gathering ??= new CommitGroup();
    if (!this.#isRunning) {
      this.#isRunning = true;
      void this.#run(this.#gathering);
    }
    this.#gathering.add(effect);
    if (mayWait && !this.#isStopping) this.#deferral.grow(this.#gathering.bytes);
    else this.#deferral.end();
    if (this.#gathering.size >= this.#options.commitRecords) this.#leave();
  }

  /** Ends the deferral of everything that was stepped so far. */
  hurry(): void {
    if (this.#gathering !== null) this.#deferral.end();
  }

  /** Performs an effect once everything that was stepped before it is durable. */
  release(effect: HeldEffect): void {
    this.hurry();
    const group = this.#gathering ?? this.#committing;
    if (group === null) this.#modules.perform(effect);
    else if (this.#failure !== null && effect.type !== 'reply') this.#modules.performDurable(effect);
    else group.held.push(effect);
  }

  /** Answers a write of an earlier step once its own commit is durable. Later commits may stall or fail. */
  releaseLate(reply: Extract<HeldEffect, { readonly type: 'reply' }>): void {
    const group = this.#groups().find(({ requests }) => requests.has(reply.request));
    if (group === undefined) this.#modules.perform(reply);
    else group.held.push(reply);
  }

  /**
   * Waits until everything stepped so far is durable. When nothing is pending, the answer is there at once.
   *
   * @returns false when the store refuses commits
   */
  settled(): boolean | Promise<boolean> {
    this.hurry();
    return this.eventuallySettled();
  }

  /** Like `settled`, but gossiped records go on waiting for others. */
  eventuallySettled(): boolean | Promise<boolean> {
    if (this.#failure !== null) return false;
    const group = this.#gathering ?? this.#committing;
    if (group === null) return true;
    return new Promise((resolve) => {
      group.waiting.push(resolve);
    });
  }

  /**
   * The live records of a key as the disk has them, greatest first. A large one is not whole if the commit under way
   * has just removed it from the store.
   */
  durable(key: string): readonly SignedRecord[] {
    return this.#before(key)?.map(recalled) ?? this.#modules.core.state.live(key);
  }

  /** Whether the last change of this key is durable. */
  isSettled(key: string): boolean {
    return this.#before(key) === undefined;
  }

  /** Keys whose last change is not durable. */
  unsettledKeys(): readonly string[] {
    return [...new Set(this.#groups().flatMap((group) => [...group.changedKeys()]))];
  }

  /** Records that are not durable. */
  undurable(): ReadonlySet<RecordId> {
    return new Set(this.#groups().flatMap((group) => [...group.recordIds()]));
  }

  /** Steps the last writes. From now on a commit that fails is not tried again. */
  stop(): void {
    this.#isStopping = true;
    this.#watchdog.stop();
    this.stepWrites();
  }

  /** Commits group after group until nothing waits; never rejects. */
  async #run(first: CommitGroup): Promise<void> {
    await this.#gatherMore(first);
    while (this.#gathering !== null) {
      if (!this.#deferral.isDue) await this.#deferral.wait();
      this.#deferral.restart();
      const group = this.#gathering;
      this.#committing = group;
      this.#gathering = null;
      const stepped = this.#stepped;
      this.#stepped = 0;
      const hasWriters = group.requests.size > 0 || group.held.some(({ type }) => type === 'reply');
      // Read before the next step: a store that claimed to have seen records it lacks would refuse them for ever.
      const committed = this.#commit(group, this.#metadata.next(this.#modules.core.metadata()));
      // Only writers need this root. In back-to-back commits, as during a snapshot, computing it would take longer
      // than storing the records.
      const state = hasWriters ? this.#state() : null;
      if (!(await committed)) return this.#abandon();
      this.#durableState = state ?? (this.#gathering === null ? this.#state() : this.#durableState);
      if (stepped > 0) this.#company.expect(stepped + this.#writes.length);
      if (this.#company.suffices(this.#writes.length)) this.stepWrites();
      this.#committing = null;
      this.#modules.kept?.(group);
      // These writes are waiting for more, or a listener of that step has added them.
      if (this.#writes.length > 0) this.#stepSoon();
      await this.#tell(group.held);
      for (const resolve of group.waiting) resolve(true);
    }
    this.#isRunning = false;
  }

  /** Writers get their answers first, because sending to members takes up to a millisecond. */
  async #tell(held: readonly HeldEffect[]): Promise<void> {
    const { perform } = this.#modules;
    const others = held.filter(({ type }) => type !== 'reply');
    for (const effect of held) if (effect.type === 'reply') perform(effect);
    if (others.length > 0 && others.length < held.length)
      await new Promise<void>((resolve) => process.nextTick(resolve));
    for (const effect of others) perform(effect);
  }

  /** Waits turn by turn while each turn brings more records, unless there are enough. A single record does not wait. */
  async #gatherMore(group: CommitGroup): Promise<void> {
    const { clock } = this.#modules;
    const { commitRecords, gatherMsMax } = this.#options;
    const giveUpAt = clock.monotonicMs() + gatherMsMax;
    await this.#turn();
    for (let size = 1; size < group.size && group.size < commitRecords && clock.monotonicMs() < giveUpAt;) {
      size = group.size;
      await this.#turn();
    }
  }

  /** Resolves at the end of this turn of the event loop, or when there is enough to commit. */
  #turn(): Promise<void> {
    return new Promise((resolve) => {
      this.#leave = resolve;
      setImmediate(resolve);
    });
  }

  /** Tries until the store accepts the group. @returns false when the store refuses it and the node is stopping */
  async #commit(group: CommitGroup, metadata: MetadataUpdate): Promise<boolean> {
    const { keeper, clock, logger, committed } = this.#modules;
    const batch = group.batch(metadata);
    for (;;) {
      const startedAt = performance.now();
      try {
        this.#watchdog.begin();
        await keeper.keep(batch);
        this.#watchdog.end();
        committed?.((performance.now() - startedAt) / 1000);
        if (this.#failure !== null) logger.info('the store accepts commits again');
        this.#failure = null;
        return true;
      } catch (error) {
        this.#watchdog.end();
        this.#fail(error instanceof Error ? error : new Error(String(error)));
        if (this.#isStopping) return false;
        await new Promise<void>((resolve) => clock.after(this.#options.retryMs, resolve));
      }
    }
  }

  /**
   * Refuses the writers and lets everybody else continue without what is not durable. Fresh records are published once
   * they are durable.
   */
  #fail(failure: Error): void {
    if (this.#failure === null) {
      this.#modules.logger.error('a commit failed, writes are refused until it succeeds', {
        error: failure.message,
      });
    }
    this.#failure = failure;
    this.stepWrites();
    for (const group of this.#groups()) {
      const { held, waiting } = group;
      group.held = held.filter(({ type }) => type === 'publish');
      group.waiting = [];
      for (const request of group.requests) this.#modules.refuse(request, failure);
      for (const effect of held) {
        if (effect.type === 'reply') this.#modules.refuse(effect.request, failure);
        else if (effect.type !== 'publish') this.#modules.performDurable(effect);
      }
      for (const resolve of waiting) resolve(false);
    }
  }

  /**
   * The node stops while the store refuses commits. Held effects are dropped, and no later commit may claim to know
   * their records.
   */
  #abandon(): void {
    for (const group of this.#groups()) {
      group.held = [];
      for (const resolve of group.waiting.splice(0)) resolve(false);
    }
  }

  #before(key: string): ReturnType<CommitGroup['before']> {
    return this.#committing?.before(key) ?? this.#gathering?.before(key);
  }

  #groups(): readonly CommitGroup[] {
    return [this.#committing, this.#gathering].filter((group) => group !== null);
  }

  #state(): RootAndSize {
    const { state } = this.#modules.core;
    return { root: state.root(), size: state.size() };
  }
}
