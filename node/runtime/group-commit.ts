/**
 * The group commit: makes the core's changes durable, and only then releases the effects that depend on them: replies,
 * gossip, questions and answers (persist before send, ADR 2).
 *
 * One group is flushed at a time, and everything that arrives meanwhile joins the next. A group begins its flush by
 * stepping the core with all waiting writes, so they share one signature (ADR 30). One rule says when:
 *
 *     fewer writes wait than were in flight at the last flush      `lingerMs` later, or when the others have come
 *     otherwise, if somebody waits for the group or it is large    at the end of this turn of the event loop
 *     it has only gossiped records                                 `lazyMs` after the last flush began
 *
 * Clients that wait for an answer write again soon after it, and a commit of one record costs the cluster as much as
 * one of sixteen (as with PostgreSQL's `commit_delay` and `commit_siblings`).
 * Gossiped records are on their author's disk already. A flush for each message would take up to a fifth of a cluster's
 * processor time.
 *
 * A flush that fails is tried again until it succeeds. Meanwhile its writers and all later ones are refused, and
 * members are told nothing that is not durable. A writer that was refused cannot know whether its write will take
 * effect. A flush that takes too long counts as failed until it ends.
 */
import { StorageFailedError } from '../errors.ts';
import type { Clock, BatchWriter, RecordBatch, Logger, StoreMeta } from '../ports.ts';
import { always } from '../protocol/assertions.ts';
import type { Effect, WriteRequest } from '../protocol/inputs-effects.ts';
import type { ReachFailpoint } from '../protocol/failpoints.ts';
import type { Digest, RecordId } from '../protocol/ids.ts';
import type { ReadView } from '../protocol/read-view.ts';
import { recalled, type FormerRecord } from '../protocol/state/former-record.ts';
import { MetadataLog, type MetadataUpdate } from '../protocol/state/metadata-log.ts';
import type { LogEntry } from '../protocol/state/log/log-page.ts';
import type { SignedRecord } from '../protocol/state/record.ts';
import { Watchdog } from './watchdog.ts';

/** Sizes and times of the group commit. */
export interface GroupCommitOptions {
  /**
   * This many waiting entries are stepped at once, without waiting for their flush. Default 64, a step of 2 ms. Raising
   * it saves signatures, and blocks the event loop for longer.
   */
  readonly stepEntriesMax: number;
  /**
   * Longest wait for further writes. Default 20 ms: with 5 ms, five nodes on two cores flushed smaller groups, and took
   * a sixth fewer writes. Raising it delays the first writes after a load has ended.
   */
  readonly lingerMs: number;
  /** With fewer writes in flight, none waits for others. Default 4, a guess. */
  readonly lingerWritesMin: number;
  /** This many writes never wait for more. Default 16: a larger group saves little, and leaves the node idle. */
  readonly lingerWritesMax: number;
  /**
   * Time between two flushes that nobody waits for. Default 100 ms, a guess: two batches of a busy author. A node that
   * crashes has to fetch the gossip of this time again.
   */
  readonly lazyMs: number;
  /**
   * A group of this size does not wait for `lazyMs`. Default 192 KiB, some 200 small records. Raising it delays
   * the write or the read that ends the wait.
   */
  readonly lazyBytesMax: number;
  /** Pause before a failed flush is tried again. Default 500 ms. */
  readonly retryMs: number;
  /** A flush that takes longer counts as failed. Default 10 s, a guess; CockroachDB ends its process after 20 s. */
  readonly stallMs: number;
  /** Default: `WHOLE_BYTES_MAX` of the state module. */
  readonly wholeBytesMax?: number;
}

export const GROUP_COMMIT_DEFAULTS: GroupCommitOptions = {
  stepEntriesMax: 64,
  lingerMs: 20,
  lingerWritesMin: 4,
  lingerWritesMax: 16,
  lazyMs: 100,
  lazyBytesMax: 196_608,
  retryMs: 500,
  stallMs: 10_000,
};

/** Effects that reveal records or promise something. They are held until their group is on disk. */
export type HeldEffect = Extract<
  Effect,
  { readonly type: 'reply' | 'publish' | 'acknowledge' | 'relay' | 'send-request' | 'send-response' }
>;

type Persist = Extract<Effect, { readonly type: 'persist' }>;

/** What the group commit needs; the driver provides it. */
export interface GroupCommitModules {
  readonly core: ReadView;
  readonly batchWriter: BatchWriter;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Steps the core with these writes, whose effects come back through `persist` and `release`. */
  readonly step: (writes: readonly WriteRequest[]) => void;
  readonly perform: (effect: HeldEffect) => void;
  /** Performs an effect without the records that are not durable. */
  readonly performDurable: (effect: Exclude<HeldEffect, { readonly type: 'reply' }>) => void;
  readonly refuse: (request: number, failure: Error) => void;
  /** duration of a flush */
  readonly onFlushed?: (seconds: number) => void;
  /** Called when a group is durable. Everything stepped since then is in the next group. */
  readonly onDurable?: (group: Pick<Group, 'before' | 'changedKeys'>) => void;
  /** absent: failpoints are off */
  readonly failpoint?: ReachFailpoint | undefined;
}

/** A Merkle root, and the number of keys with a value under it. */
export interface RootAndSize {
  readonly root: Digest;
  readonly size: number;
}

/** Batches the writes and changes of one core, and writes them to its store. */
export class GroupCommit {
  readonly #modules: GroupCommitModules;
  readonly #options: GroupCommitOptions;
  readonly #watchdog: Watchdog;
  readonly #metadata: MetadataLog;
  /** writes that were not stepped yet, and how many entries they have */
  #writes: WriteRequest[] = [];
  #entries = 0;
  /** the group that is flushed next */
  #open: Group | null = null;
  #flushing: Group | null = null;
  /** a flush is under way, or begins at the end of this turn */
  #isBusy = false;
  /** when the last flush began, ms monotonic */
  #lastFlushAt = -Infinity;
  /** writes that were stepped since the last flush began */
  #stepped = 0;
  /** writes that were in flight when the last flush of writes ended */
  #inFlight = 0;
  /** starts the next flush */
  #timer: { readonly reason: 'linger' | 'lazy'; readonly cancel: () => void } | null = null;
  /** tombstones were collected since the last flush began */
  #hasPurge = false;
  /** Changes are numbered, as in a write-ahead log. This is the number of the last one. */
  #sequence = 0;
  #isStopping = false;
  #failure: Error | null = null;
  #durableState: RootAndSize;

  constructor(modules: GroupCommitModules, options: GroupCommitOptions) {
    this.#modules = modules;
    this.#options = options;
    this.#metadata = new MetadataLog(options.wholeBytesMax);
    this.#watchdog = new Watchdog(modules.clock, options.stallMs, () => {
      const detail = `a write to the disk has not ended within ${options.stallMs} ms`;
      this.#fail(new StorageFailedError({ code: 'STALLED', detail }));
    });
    this.#durableState = this.#state();
  }

  /** Why the last flush failed, while it is tried again; null when the store accepts writes. */
  get failure(): Error | null {
    return this.#failure;
  }

  /**
   * The state after the last flush that succeeded, or at the start. During back-to-back flushes of other members'
   * records, it may be that of an earlier flush.
   */
  get durableState(): RootAndSize {
    return this.#durableState;
  }

  /** The approximate size of the records that wait for the next flush. */
  get backlogBytes(): number {
    return this.#open?.bytes ?? 0;
  }

  /** Adds a write to the next group. */
  write(request: WriteRequest): void {
    this.#writes.push(request);
    this.#entries += request.entries.length;
    if (this.#entries >= this.#options.stepEntriesMax) this.#stepWrites();
    this.#schedule();
  }

  /** Adds a step's changes to the next group. @param isLazy whether nobody waits for them */
  persist(effect: Persist, isLazy: boolean): void {
    const group = (this.#open ??= new Group());
    group.add(effect);
    group.sequence = this.#sequence += 1;
    group.isUrgent ||= !isLazy || this.#isStopping || group.bytes >= this.#options.lazyBytesMax;
    this.#schedule();
  }

  /** The next flush purges tombstones, and so passes the failpoints of a purge. */
  markPurge(): void {
    this.#hasPurge = true;
  }

  /** Somebody waits for what was stepped so far. */
  hurry(): void {
    if (this.#open === null) return;
    this.#open.isUrgent = true;
    this.#schedule();
  }

  /** Performs an effect once everything that was stepped before it is durable. */
  release(effect: HeldEffect): void {
    this.hurry();
    const group = this.#open ?? this.#flushing;
    if (group === null) this.#modules.perform(effect);
    else if (this.#failure !== null && effect.type !== 'reply') this.#modules.performDurable(effect);
    else {
      always(group.sequence === this.#sequence, 'an effect waits for every change that came before it');
      group.held.push(effect);
    }
  }

  /** Answers a write of an earlier step once its own group is durable. Later flushes may stall or fail. */
  releaseLate(reply: Extract<HeldEffect, { readonly type: 'reply' }>): void {
    const group = this.#groups().find(({ requests }) => requests.has(reply.request));
    if (group === undefined) this.#modules.perform(reply);
    else group.held.push(reply);
  }

  /**
   * Waits until everything stepped so far is durable. When nothing is pending, the answer is there at once.
   *
   * @returns false when the store refuses writes
   */
  flushed(): boolean | Promise<boolean> {
    this.hurry();
    return this.eventuallyFlushed();
  }

  /** Like `flushed`, but gossiped records go on waiting for others. */
  eventuallyFlushed(): boolean | Promise<boolean> {
    if (this.#failure !== null) return false;
    const group = this.#open ?? this.#flushing;
    if (group === null) return true;
    return new Promise((resolve) => {
      group.waiting.push(resolve);
    });
  }

  /**
   * The live records of a key as the disk has them, greatest first. A large one is not whole if the flush under way
   * has just removed it from the store.
   */
  durable(key: string): readonly SignedRecord[] {
    return this.#before(key)?.map(recalled) ?? this.#modules.core.state.live(key);
  }

  /** Whether the last change of this key is durable. */
  isDurable(key: string): boolean {
    return this.#before(key) === undefined;
  }

  /** Keys whose last change is not durable. */
  unflushedKeys(): readonly string[] {
    return [...new Set(this.#groups().flatMap((group) => [...group.changedKeys()]))];
  }

  /** Records that are not durable. */
  undurable(): ReadonlySet<RecordId> {
    return new Set(this.#groups().flatMap((group) => [...group.recordIds()]));
  }

  /** Steps the last writes. From now on a flush that fails is not tried again. */
  stop(): void {
    this.#isStopping = true;
    this.#watchdog.stop();
    this.#stepWrites();
    this.hurry();
  }

  /** Arranges the next flush, by the rule at the top of this file. */
  #schedule(): void {
    if (this.#isBusy || (this.#open === null && this.#writes.length === 0)) return;
    const { clock } = this.#modules;
    const reason = this.#writes.length > 0 ? 'linger' : 'lazy';
    const waitMs = this.#waitMs();
    if (waitMs > 0 && this.#timer?.reason === reason) return;
    this.#timer?.cancel();
    if (waitMs > 0) this.#timer = { reason, cancel: clock.after(waitMs, () => this.#begin()) };
    else this.#begin();
  }

  #waitMs(): number {
    const { lingerMs, lingerWritesMin, lingerWritesMax, lazyMs } = this.#options;
    if (this.#writes.length > 0) {
      const expected = this.#inFlight < lingerWritesMin ? 1 : Math.min(this.#inFlight, lingerWritesMax);
      return this.#stepped + this.#writes.length < expected ? lingerMs : 0;
    }
    return this.#open?.isUrgent === true ? 0 : this.#lastFlushAt + lazyMs - this.#modules.clock.monotonicMs();
  }

  #begin(): void {
    this.#timer = null;
    this.#isBusy = true;
    setImmediate(() => void this.#flush());
  }

  /** Steps the waiting writes, makes the open group durable and releases its effects. */
  async #flush(): Promise<void> {
    this.#stepWrites();
    const stepped = this.#stepped;
    this.#stepped = 0;
    const group = this.#open;
    if (group !== null) {
      this.#open = null;
      this.#flushing = group;
      this.#lastFlushAt = this.#modules.clock.monotonicMs();
      const hasWriters = group.requests.size > 0 || group.held.some(({ type }) => type === 'reply');
      // Read before the next step: a store that claimed to have seen records it lacks would refuse them for ever.
      const batch = group.batch(this.#metadata.next(this.#modules.core.metadata()));
      const { failpoint } = this.#modules;
      // mutation point: store-group
      const stored =
        failpoint === undefined ? this.#store(batch) : this.#storeWith(failpoint, batch, hasWriters);
      // Only writers need this root. In back-to-back flushes, as during a snapshot, computing it would take longer
      // than storing the records.
      const state = hasWriters ? this.#state() : null;
      if (!(await stored)) return this.#abandon();
      this.#durableState = state ?? (this.#open === null ? this.#state() : this.#durableState);
      this.#flushing = null;
      this.#modules.onDurable?.(group);
      if (stepped > 0) this.#inFlight = stepped + this.#stepped + this.#writes.length;
      await this.#performAll(group.held);
      for (const resolve of group.waiting) resolve(true);
    }
    this.#isBusy = false;
    this.#schedule();
  }

  #stepWrites(): void {
    const writes = this.#writes.filter((write) => !this.#refuseIfLate(write));
    this.#writes = [];
    this.#entries = 0;
    if (writes.length === 0) return;
    if (this.#failure !== null) {
      for (const { request } of writes) this.#modules.refuse(request, this.#failure);
      return;
    }
    this.#stepped += writes.length;
    this.#modules.step(writes);
    for (const { request, acks } of writes) if (acks !== null) this.#open?.requests.add(request);
  }

  /**
   * A write may wait for any time, in a socket or behind a stalled flush, and gets its stamp only when it is stepped.
   * Meanwhile its client may have given up and written newer values at another node.
   */
  #refuseIfLate({ request, deadlineMs }: WriteRequest): boolean {
    const { clock, perform } = this.#modules;
    if (deadlineMs === undefined || clock.wallMs() <= deadlineMs) return false;
    perform({ type: 'reply', request, outcome: { ok: false, reason: 'late' } });
    return true;
  }

  /** Writers get their answers first, because sending to members takes up to a millisecond. */
  async #performAll(held: readonly HeldEffect[]): Promise<void> {
    const { perform } = this.#modules;
    const others = held.filter(({ type }) => type !== 'reply');
    const failpoint = others.length < held.length ? this.#modules.failpoint : undefined;
    if (failpoint !== undefined) await failpoint('before-acknowledgement');
    for (const effect of held) if (effect.type === 'reply') perform(effect);
    if (failpoint !== undefined) await failpoint('after-acknowledgement');
    if (others.length > 0 && others.length < held.length)
      await new Promise<void>((resolve) => process.nextTick(resolve));
    for (const effect of others) perform(effect);
  }

  /** `#store` between its failpoints. */
  async #storeWith(failpoint: ReachFailpoint, batch: RecordBatch, hasWriters: boolean): Promise<boolean> {
    const isPurge = this.#hasPurge;
    this.#hasPurge = false;
    if (hasWriters) await failpoint('before-flush');
    if (isPurge) await failpoint('before-purge');
    if (!(await this.#store(batch))) return false;
    if (hasWriters) await failpoint('after-flush');
    if (isPurge) await failpoint('after-purge');
    return true;
  }

  /** Tries until the store accepts the group. @returns false when the store refuses it and the node is stopping */
  async #store(batch: RecordBatch): Promise<boolean> {
    const { batchWriter, clock, logger, onFlushed } = this.#modules;
    for (;;) {
      const startedAt = performance.now();
      try {
        this.#watchdog.begin();
        await batchWriter.writeRecords(batch);
        this.#watchdog.end();
        onFlushed?.((performance.now() - startedAt) / 1000);
        if (this.#failure !== null) logger.info('the store accepts writes again');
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
      this.#modules.logger.error('a flush failed, writes are refused until it succeeds', {
        error: failure.message,
      });
    }
    this.#failure = failure;
    this.#stepWrites();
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
   * The node stops while the store refuses writes. Held effects are dropped, and no later flush may claim to know
   * their records.
   */
  #abandon(): void {
    for (const group of this.#groups()) {
      group.held = [];
      for (const resolve of group.waiting.splice(0)) resolve(false);
    }
  }

  #before(key: string): ReturnType<Group['before']> {
    return this.#flushing?.before(key) ?? this.#open?.before(key);
  }

  #groups(): readonly Group[] {
    return [this.#flushing, this.#open].filter((group) => group !== null);
  }

  #state(): RootAndSize {
    const { state } = this.#modules.core;
    return { root: state.root(), size: state.size() };
  }
}

/** What a waiting record takes in memory beside its encoded bytes. A guess. */
const RECORD_BYTES = 512;

/** What one flush makes durable, and what waits for it. */
export class Group {
  readonly #put = new Map<number, SignedRecord>();
  readonly #remove = new Set<number>();
  /** serials in `#put` that the store has already, with damaged bytes */
  readonly #repaired = new Set<number>();
  /** records that were put and then removed again. Their signatures are not durable either */
  readonly #dropped: RecordId[] = [];
  /** Only watchers and readers need this map, so it is filled when they ask. */
  readonly #before = new Map<string, readonly FormerRecord[]>();
  /** of the steps that are not in that map yet */
  readonly #unread: Persist['before'][] = [];
  readonly #commits: LogEntry[] = [];
  #meta: Omit<StoreMeta, 'metadata'> = { sequence: 0, wallMs: 0, counter: 0 };
  #bytes = 0;
  /** somebody waits for it, or it is large */
  isUrgent = false;
  /** in the order of the steps */
  held: HeldEffect[] = [];
  /** the writes with `w=` whose records are in this group; the core answers them in a later step */
  readonly requests = new Set<number>();
  /** the number of its last change */
  sequence = 0;
  /** called at the end of the flush */
  waiting: ((isDurable: boolean) => void)[] = [];

  /** The approximate size of all added records. Replaced ones count too, because `before` may still hold them. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Adds what one step changed. */
  add({ put, remove, before, commits, sequence, wallMs, counter }: Persist): void {
    this.#meta = { sequence, wallMs, counter };
    this.#commits.push(...commits);
    for (const { serial, record, isRepair } of put) {
      this.#put.set(serial, record);
      this.#bytes += RECORD_BYTES + record.bytes.length;
      if (isRepair) this.#repaired.add(serial);
    }
    this.#unread.push(before);
    // A record that comes and goes within one group is never stored.
    for (const serial of remove) {
      const dropped = this.#put.get(serial);
      if (dropped === undefined || this.#repaired.has(serial)) this.#remove.add(serial);
      else this.#dropped.push(dropped.id);
      this.#put.delete(serial);
    }
  }

  batch(metadata: MetadataUpdate): RecordBatch {
    const meta = { ...this.#meta, ...metadata };
    return { put: this.#put, remove: [...this.#remove], meta, commits: this.#commits };
  }

  /** The live records of a key before this group; undefined when the group does not change the key. */
  before(key: string): readonly FormerRecord[] | undefined {
    return this.#byKey().get(key);
  }

  changedKeys(): Iterable<string> {
    return this.#byKey().keys();
  }

  *recordIds(): Generator<RecordId, void, undefined> {
    for (const { id } of this.#put.values()) yield id;
    yield* this.#dropped;
  }

  #byKey(): ReadonlyMap<string, readonly FormerRecord[]> {
    for (const step of this.#unread.splice(0))
      for (const [key, live] of step) if (!this.#before.has(key)) this.#before.set(key, live);
    return this.#before;
  }
}
