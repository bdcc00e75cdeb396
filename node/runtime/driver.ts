/**
 * Drives the pure core: steps it with every input and performs its effects.
 *
 * Effects that carry records or promises go through the group commit, which holds them until everything stepped before
 * them is durable. Heartbeats, polls, resets, timers and events carry no record and are performed at once.
 */
import type { Clock, BatchWriter, Logger, Lung, LungEffect, WriteAnswer } from '../ports.ts';
import { NodeStoppingError } from '../errors.ts';
import type {
  AckDemand,
  Effect,
  Input,
  Now,
  Precondition,
  TimerName,
  WriteEntry,
  WriteRequest,
} from '../protocol/inputs-effects.ts';
import { CodecError } from '../protocol/codec.ts';
import type { Core } from '../protocol/core.ts';
import type { LatticeEvent, LungName } from '../protocol/events.ts';
import { encodeAcknowledgement, encodeBatch, encodeRelayed } from '../protocol/gossip/batch.ts';
import type { MemberVerdict } from '../protocol/members/certificate.ts';
import type { ShutdownNotice } from '../protocol/members/shutdown.ts';
import { encodeRequest } from '../protocol/sync/codec.ts';
import { recordsOf, type SyncReply } from '../protocol/sync/messages.ts';
import { seenOf, withoutUndurable, withRoot, type Seen, type RecordEffect } from './durable-view.ts';
import {
  GROUP_COMMIT_DEFAULTS,
  GroupCommit,
  type GroupCommitModules,
  type GroupCommitOptions,
  type HeldEffect,
  type RootAndSize,
} from './group-commit.ts';

/** The core, and the ports on which its effects are performed. */
export interface DriverModules {
  readonly core: Core;
  readonly batchWriter: BatchWriter;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly lungs: Readonly<Partial<Record<LungName, Lung>>>;
  /** every event of the core, in order */
  readonly emit: (event: LatticeEvent) => void;
  /** ends the process when a step throws, before any caller can catch the error. Absent: the caller gets it */
  readonly crash?: (error: unknown) => never;
  /** duration of a step */
  readonly stepped?: (seconds: number) => void;
  /** duration of a flush */
  readonly onFlushed?: (seconds: number) => void;
  /** see `GroupCommitModules` */
  readonly onDurable?: GroupCommitModules['onDurable'] & {};
  readonly failpoint?: GroupCommitModules['failpoint'];
  /** whether somebody follows the flushes through `onDurable`, so that none may be deferred */
  readonly isWatched?: () => boolean;
  /** see `Now` */
  readonly seeds?: () => number;
}

/** Time limits of the driver, and the options of its group commit. */
export interface DriverOptions {
  /**
   * How long an exchange of anti-entropy may take. Default 2000 ms. Then the session ends and starts again with another
   * member.
   */
  readonly exchangeTimeoutMs: number;
  readonly groupCommit: GroupCommitOptions;
}

export const DRIVER_DEFAULTS: DriverOptions = {
  exchangeTimeoutMs: 2_000,
  groupCommit: GROUP_COMMIT_DEFAULTS,
};

type Acknowledging = Extract<HeldEffect, { readonly type: 'acknowledge' | 'relay' }>;

/** Gets the answer to a member's question; null: it is refused. */
type Told = (reply: SyncReply | null) => void;

interface Write {
  readonly resolve: (answer: WriteAnswer) => void;
  readonly reject: (error: Error) => void;
}

/** The only caller of `Core.step` in a node. It owns the timers, and the writes and questions that await answers. */
export class Driver {
  readonly #modules: DriverModules;
  readonly #options: DriverOptions;
  readonly #groupCommit: GroupCommit;
  readonly #timers = new Map<TimerName, () => void>();
  /**
   * Each entry is emptied when it is answered. V8 keeps the outgrown tables of a busy map until a full collection, and
   * they would keep every request alive that they name.
   */
  readonly #writes = new Map<number, { write: Write | null }>();
  readonly #answers = new Map<number, Told>();
  /** questions that brought records: their answer says that these are durable */
  readonly #offers = new Set<number>();
  readonly #changeListeners = new Set<(keys: Iterable<string>) => void>();
  #nextRequest = 1;
  #nextExchange = 1;
  #acceptsWrites = true;
  /** called whenever the last waiting write gets its answer */
  #onWritesAnswered = (): void => undefined;
  #isStopping = false;

  constructor(modules: DriverModules, options: DriverOptions) {
    this.#modules = modules;
    this.#options = options;
    this.#groupCommit = new GroupCommit(
      {
        ...modules,
        step: (writes) => this.dispatch({ type: 'write', writes }),
        perform: (effect) => this.#send(effect),
        performDurable: (effect) => this.#sendDurable(effect),
        refuse: (request, failure) => this.#removeWrite(request)?.reject(failure),
      },
      options.groupCommit,
    );
  }

  /** False from the moment a stop begins. */
  get acceptsWrites(): boolean {
    return this.#acceptsWrites;
  }

  /** Why the store refuses writes; null when it accepts them. Nothing was acknowledged since the failure. */
  get failure(): Error | null {
    return this.#groupCommit.failure;
  }

  /** See `GroupCommit.backlogBytes`. */
  get backlogBytes(): number {
    return this.#groupCommit.backlogBytes;
  }

  now(): Now {
    const { clock } = this.#modules;
    return {
      wallMs: clock.wallMs(),
      monotonicMs: clock.monotonicMs(),
      isStoreFailing: this.failure !== null,
      seeds: this.#modules.seeds?.() ?? 0,
    };
  }

  dispatch(input: Input): void {
    try {
      this.#step(input);
    } catch (error) {
      this.#modules.crash?.(error);
      throw error;
    }
  }

  #step(input: Input): void {
    const startedAt = performance.now();
    if (input.type === 'request-received' && recordsOf(input.message).length > 0)
      this.#offers.add(input.exchange);
    const effects = this.#modules.core.step(input, this.now());
    this.#modules.stepped?.((performance.now() - startedAt) / 1000);
    let changes: Extract<Effect, { readonly type: 'persist' }> | null = null;
    for (const effect of effects) {
      if (effect.type === 'persist') changes = effect;
      this.#perform(effect, input);
    }
    if (changes === null || this.#changeListeners.size === 0) return;
    const keys = changes.before.map(([key]) => key);
    for (const listener of this.#changeListeners) listener(keys);
  }

  /** Resolves when the records are durable here. */
  write(
    entries: readonly WriteEntry[],
    precondition: Precondition | null,
    acks: AckDemand | null = null,
    deadlineMs?: number,
  ): Promise<WriteAnswer> {
    return this.#write({ entries, precondition, acks, deadlineMs });
  }

  /** Writes a signed record saying that this node stops, and waits as for any write. */
  announceShutdown(shutdown: ShutdownNotice, acks: AckDemand): Promise<WriteAnswer> {
    return this.#write({ entries: [], precondition: null, acks, shutdown });
  }

  /** Writes a signed record of an operator's verdict about other members. */
  judge(verdict: MemberVerdict): Promise<WriteAnswer> {
    return this.#write({ entries: [], precondition: null, acks: null, verdict });
  }

  /** Signs where this node's audit log ends. */
  auditEndsWith(auditEnd: string): Promise<WriteAnswer> {
    return this.#write({ entries: [], precondition: null, acks: null, auditEnd });
  }

  /** Assigns a number to a member's question. `told` gets the core's answer once it is safe to send. */
  expectAnswer(told: Told): number {
    const exchange = this.#nextExchange++;
    this.#answers.set(exchange, told);
    return exchange;
  }

  /** See `GroupCommit.flushed`. When it is false, `durable` returns what may be shown. */
  flushed(): boolean | Promise<boolean> {
    return this.#groupCommit.flushed();
  }

  /** See `GroupCommit.hurry`. */
  hurry(): void {
    this.#groupCommit.hurry();
  }

  /** See `GroupCommit.eventuallyFlushed`. */
  eventuallyFlushed(): boolean | Promise<boolean> {
    return this.#groupCommit.eventuallyFlushed();
  }

  /** See `GroupCommit.durableState`. */
  get durableState(): RootAndSize {
    return this.#groupCommit.durableState;
  }

  /** A key as the disk has it. */
  durable(key: string): Seen {
    return seenOf(key, this.#groupCommit.durable(key));
  }

  /** Whether the last change of this key is durable. */
  isDurable(key: string): boolean {
    return this.#groupCommit.isDurable(key);
  }

  /** Keys whose last change is not durable. */
  unflushedKeys(): readonly string[] {
    return this.#groupCommit.unflushedKeys();
  }

  /**
   * @param listener called with the changed keys after every step that changed records, before they are durable
   * @returns a function that unsubscribes
   */
  onChange(listener: (keys: Iterable<string>) => void): () => void {
    this.#changeListeners.add(listener);
    return () => this.#changeListeners.delete(listener);
  }

  /** Accepts no more writes, and waits up to `limitMs` for the answers of the others. Timers go on: `w=` needs them. */
  async finishWrites(limitMs: number): Promise<void> {
    this.#acceptsWrites = false;
    if (this.#writes.size === 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#onWritesAnswered = resolve;
    await promise.finally(this.#modules.clock.after(limitMs, resolve));
  }

  /** Accepts no more writes, makes durable what was stepped and performs its effects, then ends the timers. */
  async stop(drainMs: number): Promise<void> {
    this.#acceptsWrites = false;
    this.#isStopping = true;
    this.#groupCommit.stop();
    this.dispatch({ type: 'timer', timer: 'gossip' });
    let cancel = (): void => {};
    const tooLate = new Promise<void>((resolve) => {
      cancel = this.#modules.clock.after(drainMs, resolve);
    });
    await Promise.race([this.flushed(), tooLate]);
    cancel();
    for (const stop of this.#timers.values()) stop();
    this.#timers.clear();
    for (const { write } of this.#writes.values())
      write?.reject(new NodeStoppingError({ mayBeWritten: true }));
    this.#writes.clear();
    for (const told of this.#answers.values()) told(null);
    this.#answers.clear();
    this.#offers.clear();
  }

  #write(write: Omit<WriteRequest, 'request'>): Promise<WriteAnswer> {
    return new Promise((resolve, reject) => {
      if (!this.#acceptsWrites) throw new NodeStoppingError({ mayBeWritten: false });
      if (this.failure !== null) throw this.failure;
      const request = this.#nextRequest++;
      this.#writes.set(request, { write: { resolve, reject } });
      this.#groupCommit.write({ request, ...write });
    });
  }

  #removeWrite(request: number): Write | null {
    const entry = this.#writes.get(request);
    if (entry === undefined) return null;
    const { write } = entry;
    entry.write = null;
    this.#writes.delete(request);
    if (this.#writes.size === 0) this.#onWritesAnswered();
    return write;
  }

  #perform(effect: Effect, cause: Input): void {
    switch (effect.type) {
      case 'persist':
        return this.#groupCommit.persist(
          effect,
          cause.type === 'gossip' && this.#modules.isWatched?.() !== true,
        );
      case 'reply':
        return cause.type === 'write'
          ? this.#groupCommit.release(effect)
          : this.#groupCommit.releaseLate(effect);
      case 'publish':
      case 'acknowledge':
      case 'relay':
      case 'send-request':
      case 'send-response':
        return this.#groupCommit.release(effect);
      case 'beat': {
        // Members take a heartbeat's root as stored, so it may be ahead of the disk by one flush only.
        this.#groupCommit.hurry();
        if (this.failure === null) return this.#lung('p2p', effect);
        // While the store refuses writes we may not claim to have seen anything.
        const beacon = { ...effect.beacon, root: this.durableState.root, vector: null };
        return this.#lung('p2p', { ...effect, beacon });
      }
      case 'view':
        return this.#lung('p2p', effect);
      case 'poll':
        this.#groupCommit.hurry();
        return this.#lung('http', effect);
      case 'reset':
        return this.#lung(effect.lung, { type: 'reset', peer: effect.peer });
      case 'timer':
        return this.#setTimer(effect.timer, effect.afterMs);
      case 'emit':
        if (effect.event.type === 'collected') this.#groupCommit.markPurge();
        return this.#modules.emit(effect.event);
    }
  }

  /** Performs an effect whose records are durable. */
  #send(effect: HeldEffect): void {
    switch (effect.type) {
      case 'reply':
        this.#removeWrite(effect.request)?.resolve({ ...effect.outcome, root: this.durableState.root });
        return;
      case 'send-response':
        return this.#answer(effect.exchange, effect.message);
      case 'publish': {
        const bytes = this.#encoded(() => encodeBatch(effect.records, effect.awaited));
        if (bytes !== null) this.#lung('p2p', { type: 'publish', bytes });
        return;
      }
      case 'acknowledge':
        return this.#lung('p2p', { ...effect, bytes: encodeAcknowledgement(effect) });
      case 'relay':
        return this.#lung('p2p', { type: 'acknowledge', peer: effect.peer, bytes: encodeRelayed(effect) });
      case 'send-request': {
        const bytes = this.#encoded(() => encodeRequest(effect.message));
        if (bytes === null) return this.#unasked(effect, 'too_large');
        const { peer, lung, exchange } = effect;
        const timeoutMs = this.#options.exchangeTimeoutMs;
        return this.#lung(lung, { type: 'send-request', peer, exchange, bytes, timeoutMs });
      }
    }
  }

  /** Performs an effect without the records that are not durable. A member that offered records is refused. */
  #sendDurable(effect: RecordEffect | Acknowledging): void {
    if (effect.type === 'acknowledge' || effect.type === 'relay') return;
    if (effect.type === 'send-response' && this.#offers.has(effect.exchange))
      return this.#answer(effect.exchange, null);
    const told = withoutUndurable(withRoot(effect, this.durableState.root), this.#groupCommit.undurable());
    if (told !== null) this.#send(told);
    else if (effect.type === 'send-request') this.#unasked(effect, 'not_durable');
  }

  /** Reports an unsent question to the core as unanswered. It does so in a later turn, as a lung would. */
  #unasked({ peer, lung, exchange }: Effect & { type: 'send-request' }, reason: string): void {
    setImmediate(() => this.dispatch({ type: 'request-failed', peer, lung, exchange, reason }));
  }

  #answer(exchange: number, reply: SyncReply | null): void {
    const told = this.#answers.get(exchange);
    this.#answers.delete(exchange);
    this.#offers.delete(exchange);
    told?.(reply);
  }

  /** @returns null when no lung could carry the message: the message is dropped, and the node keeps running */
  #encoded(encode: () => Uint8Array): Uint8Array | null {
    try {
      return encode();
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.#modules.logger.error('a message was not sent because it cannot be encoded', {
        reason: error.reason,
      });
      return null;
    }
  }

  #lung(name: LungName, effect: LungEffect): void {
    this.#modules.lungs[name]?.perform(effect);
  }

  #setTimer(timer: TimerName, afterMs: number | null): void {
    this.#timers.get(timer)?.();
    this.#timers.delete(timer);
    if (afterMs === null || this.#isStopping) return;
    const cancel = this.#modules.clock.after(afterMs, () => {
      const fire = (): void => {
        if (this.#timers.get(timer) !== cancel) return;
        this.#timers.delete(timer);
        this.dispatch({ type: 'timer', timer });
      };
      // Otherwise collection outruns the disk, and clients' writes wait in flushes of thousands of tombstones.
      const flushed = timer === 'collect' ? this.flushed() : true;
      if (typeof flushed === 'boolean') fire();
      else void flushed.then(() => setImmediate(fire));
    });
    this.#timers.set(timer, cancel);
  }
}
