/**
 * The clients of a target. Each stays with one node, so that a fault shows what that node tells its users.
 *
 *   adding      writes new keys at a steady pace, whether or not earlier writes are answered: shows losses and gaps
 *   updating    writes keys, overwrites each once and then leaves it alone: shows lost updates
 *   registers   several clients read, write and swap one of a few keys at the same moment: shows stale reads and races
 *   banking     several clients transfer and read balances at the same moment, if a claim asks for it
 *   probing     asks the steady probe, where there is no adapter
 */
import { hash } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { errorMessage } from '../../core/util/error-message.ts';
import { mapValues } from '../../core/util/map-values.ts';
import type { Adapter, AdapterNode, AdapterCall } from './adapter-types.ts';
import { COMMON_ACCOUNT, isRead, isService, MISMATCH } from './adapter-lines.ts';
import type { Operation, Readback } from './adapter-lines.ts';
import type { History } from '../../core/history/history.ts';
import type { Secrets } from '../../core/util/secrets.ts';
import { unkeptRegisters } from './finals.ts';
import { untilAborted } from '../../core/util/poll.ts';
import { FAULT_EVENT } from '../../core/history/events.ts';

export interface Server extends AdapterNode {
  readonly isUp: boolean;
}

export interface ClientsModules {
  readonly target: {
    readonly adapter: Adapter | null;
    readonly clients: { readonly every: number; readonly timeout: number };
  };
  /** Asks the steady probe. @returns the class of its status, like `2xx`, if it has one. Rejects unless it is ok */
  readonly probe?: (call: AdapterCall) => Promise<string | null>;
  readonly servers: readonly Server[];
  readonly variables: AdapterCall['variables'];
  /** in [0, 1) */
  readonly random: () => number;
  readonly history: History;
  readonly secrets: Secrets;
}

/** Few, so that different clients contend for them. */
const REGISTERS = ['register-a', 'register-b', 'register-c'];
/** Clients of one node that send their requests together. Independent clients of a fast node would hardly overlap. */
const RIVALS = 3;
const READ_SHARE = 0.4;
const CAS_SHARE = 0.35;
/** The share of swaps that expect an old value, and so must be refused. */
const OLD_SHARE = 0.3;
/** The maximum number of requests in flight per client. */
const UNANSWERED_MAX = 32;
/** Concurrent final reads per node. */
const READERS = 8;
/** Of keys that a node lists, the final reads fetch about this many values at most. */
const VALUES_MAX = 2_000;
/** Final reads ask what a node has, not how fast it is. They come in a burst, which a busy machine answers slowly. */
const FINAL_TIMEOUT_MS = 10_000;

/** So many requests to a node show what it serves. */
const KNOWN_AFTER = 5;

const Balances = z.record(z.string().max(100), z.int()).refine((all) => Object.keys(all).length <= 100);

type Asking = Pick<Operation, 'f' | 'key' | 'value' | 'from'>;
type Answer = Pick<Operation, 'outcome'> &
  Partial<Pick<Operation, 'value' | 'balances' | 'isMismatch' | 'reason'>>;

export class AdapterClients {
  readonly #modules: ClientsModules;
  /** every `add` and `update`. Each writes the name of its key as the value, and is the last write of this key */
  readonly #lastWrites: Operation[] = [];
  readonly #onRegisters: Operation[] = [];
  /** by register: the last few values that any client has seen, the newest first */
  readonly #seen = new Map<string, readonly string[]>();
  /** by node: its last few new keys or probes before the first fault */
  readonly #early = new Map<string, readonly Operation[]>();
  /** by kind of request: when its newest success began */
  readonly #succeededAt = new Map<Operation['f'], number>();
  /** by node: since when it may have lost its registers */
  readonly #disturbedAt = new Map<string, number>();
  /** by node and register: when its newest successful read began */
  readonly #readAt = new Map<string, number>();
  /** null: there has been no fault yet */
  #healedAt: number | null = null;
  /** the last node that has acknowledged a write or answered a probe */
  #served: Server | undefined;
  #lastError = 'all are refused';
  #loops: readonly Promise<void>[] = [];
  #isRunning = false;
  #isTried = false;
  #count = 0;

  constructor(modules: ClientsModules) {
    this.#modules = modules;
    const { history, servers } = modules;
    history.listen((op) => {
      if (!FAULT_EVENT.is(op)) return;
      const isLifted = op.value.phase === 'lifted';
      if (isLifted) this.#healedAt = Math.max(this.#healedAt ?? 0, op.time);
      for (const node of isLifted ? servers.map(({ name }) => name) : op.value.nodes)
        this.#disturbedAt.set(node, history.now());
    });
  }

  start({ hasBank = false } = {}): void {
    const { servers, target } = this.#modules;
    const { adapter } = target;
    this.#isRunning = true;
    this.#loops = servers.flatMap((node, i) => {
      if (adapter === null) return this.#repeat(node, UNANSWERED_MAX, () => this.#probe(node));
      const inserted: Operation[] = [];
      const account = `account-${i + 1}`;
      return [
        this.#repeat(node, UNANSWERED_MAX, () => this.#add(node, adapter)),
        this.#repeat(node, 1, () => this.#update(node, adapter, inserted)),
        this.#contend(node, (key) => this.#useRegister(node, adapter, key)),
        ...(hasBank ? [this.#contend(node, () => this.#useBank(node, adapter, account))] : []),
      ];
    });
  }

  /**
   * @returns null once a request has succeeded, each node was asked often enough to know what it serves, and a fault
   * would have an update to lose, unless updates keep failing
   */
  whyNotServed(): string | null {
    const { servers, target } = this.#modules;
    const isKnown = servers.every(({ name }) => this.#early.get(name)?.length === KNOWN_AFTER);
    if (!isKnown || this.#served === undefined) return this.#lastError;
    const updates = this.#lastWrites.filter(({ f }) => f === 'update');
    const isUpdated = updates.length >= KNOWN_AFTER || updates.some(({ outcome }) => outcome === 'ok');
    return target.adapter === null || isUpdated ? null : 'no update was acknowledged';
  }

  /** Writes one key twice, outside the history. @returns null unless its first value stays; checkers judge the rest */
  async whyNoOverwrite(adapter: Adapter): Promise<string | null> {
    const shown = await this.#call(this.#served as Server, 'key-0', async (call) => {
      if (!this.#isTried && !(this.#isTried = await adapter.write(call, 'v0'))) return null;
      await adapter.write(call, 'key-0').catch(() => false);
      return adapter.read(call);
    }).catch(() => null);
    return shown === 'v0' ? 'a key keeps its first value, even before any fault' : null;
  }

  /** @returns null once each kind of request that was tried has succeeded after the last fault */
  whyNoLateSuccess(): string | null {
    return [...this.#succeededAt].find(([, at]) => at < (this.#healedAt ?? -Infinity))?.[0] ?? null;
  }

  /** These nodes may restart before the history has the fault. Until then, their registers are only read. */
  expectFault(nodes: readonly string[]): void {
    this.#healedAt ??= -Infinity;
    for (const node of nodes) this.#disturbedAt.set(node, Infinity);
  }

  /** Resolves when every request has ended. */
  async stop(): Promise<void> {
    this.#isRunning = false;
    await Promise.all(this.#loops);
  }

  /**
   * Reads the registers, and every key that was added or updated.
   *
   * @param deadline keys that are not read by then stay unanswered
   */
  async readFinal(node: Server, adapter: Adapter, deadline: AbortSignal): Promise<Readback> {
    const read = (key: string): Promise<string | null | undefined> =>
      this.#call(node, key, (call) => adapter.read(call), FINAL_TIMEOUT_MS).catch(() => undefined);
    const listed = new Set(
      await this.#call(node, '', async (call) => adapter.list?.(call), FINAL_TIMEOUT_MS).catch(() => []),
    );
    // A listing has no values, so it says nothing about an update.
    const stride = Math.ceil(this.#lastWrites.length / VALUES_MAX);
    const { trusted = [], open = [] } = Object.groupBy(this.#lastWrites, ({ f, key, outcome }, i) =>
      f === 'add' && outcome !== 'fail' && i % stride !== 0 && listed.has(key) ? 'trusted' : 'open',
    );
    const shown = trusted.map(({ key }) => key);
    const missing: string[] = [];
    const wrong: Record<string, string> = {};
    const unread = open.map(({ key }) => key).values();
    const reader = async (): Promise<void> => {
      for (const key of unread) {
        const value = deadline.aborted ? undefined : await read(key);
        if (value === undefined) continue;
        (value === key ? shown : missing).push(key);
        // Only a hash, because all keys share one line of the history.
        if (value !== key && value !== null) wrong[key] = hash('sha256', JSON.stringify(value)).slice(0, 16);
      }
    };
    await Promise.all(Array.from({ length: READERS }, reader));
    const reads = await Promise.all(REGISTERS.map((key) => this.#read(node, adapter, key, FINAL_TIMEOUT_MS)));
    const values = reads.map(({ outcome, value }) => (outcome === 'ok' ? value : undefined));
    const registers = values.includes(undefined)
      ? null
      : Object.fromEntries(REGISTERS.map((key, i) => [key, values[i]?.slice(0, 1_000) ?? null]));
    return { node: node.name, at: this.#modules.history.now(), shown, missing, wrong, registers };
  }

  /** As it may stand in a history. */
  redacted(final: Readback): Readback {
    const { secrets } = this.#modules;
    const registers =
      final.registers && mapValues(final.registers, (value) => value && secrets.getAlias(value));
    return { ...final, registers };
  }

  /** Whether all nodes gave the same answers, and no acknowledged write is missing. */
  areSettled(finals: readonly Readback[]): boolean {
    const [first, ...others] = finals.map(({ shown, missing, wrong, registers }) => ({
      shown: new Set(shown),
      answers: shown.length + missing.length,
      wrong,
      registers,
    }));
    return (
      first?.answers === this.#lastWrites.length &&
      first.registers !== null &&
      this.#lastWrites.every(({ key, outcome }) => outcome !== 'ok' || first.shown.has(key)) &&
      unkeptRegisters(this.#onRegisters, finals).length === 0 &&
      others.every((other) => isDeepStrictEqual(other, first))
    );
  }

  async #repeat(node: Server, atOnce: number, request: () => Promise<unknown>, pauses = 1): Promise<void> {
    const { target, random } = this.#modules;
    const unanswered = new Set<Promise<unknown>>();
    while (this.#isRunning) {
      if (node.isUp && unanswered.size < atOnce) {
        const answered = request().finally(() => unanswered.delete(answered));
        unanswered.add(answered);
      }
      await delay(pauses * target.clients.every * (0.5 + random()));
    }
    await Promise.all(unanswered);
  }

  /** Repeats rounds of requests about one key. Half of them start at once, the others while those are under way. */
  #contend(node: Server, request: (key: string) => Promise<Operation>): Promise<void> {
    const { random, target } = this.#modules;
    let tookMs = 0;
    const round = async (): Promise<void> => {
      const key = REGISTERS[Math.floor(random() * REGISTERS.length)] ?? '';
      const rival = async (): Promise<number> => {
        const lateMs = (2 * random() - 1) * Math.min(tookMs, target.clients.every);
        if (lateMs >= 1) await delay(lateMs);
        const { invokedAt, endedAt } = await request(key);
        return endedAt - invokedAt;
      };
      tookMs = Math.max(...(await Promise.all(Array.from({ length: RIVALS }, rival))));
    };
    return this.#repeat(node, 1, round, 2);
  }

  async #add(node: Server, adapter: Adapter): Promise<void> {
    const key = `key-${this.#next()}`;
    this.#lastWrites.push(
      await this.#perform(node, { f: 'add', key, value: key }, (call) => adapter.write(call, key)),
    );
  }

  /** @param inserted what this node has acknowledged, and no update has touched */
  async #update(node: Server, adapter: Adapter, inserted: Operation[]): Promise<void> {
    const { random } = this.#modules;
    const [old] = random() < 0.5 ? inserted.splice(Math.floor(random() * inserted.length), 1) : [];
    if (old === undefined) {
      const [key, value] = [`key-${this.#next()}`, `v${this.#next()}`];
      const done = await this.#perform(node, { f: 'insert', key, value }, (call) =>
        adapter.write(call, value),
      );
      if (done.outcome === 'ok') inserted.push(done);
      return;
    }
    const { key, value: from } = old;
    // A store may keep what is written, and forget what is swapped.
    const cas = random() < 0.5 ? adapter.cas?.bind(adapter) : undefined;
    this.#lastWrites.push(
      await this.#perform(node, { f: 'update', key, value: key }, (call) =>
        cas === undefined ? adapter.write(call, key) : cas(call, from ?? '', key),
      ),
    );
  }

  /** Every written value is unique, so a read shows which write it saw. */
  async #useRegister(node: Server, adapter: Adapter, key: string): Promise<Operation> {
    const { random } = this.#modules;
    const seen = this.#seen.get(key) ?? [];
    const [lot, from, value] = [random(), seen.at(random() < OLD_SHARE ? -1 : 0), `v${this.#next()}`];
    const cas = adapter.cas?.bind(adapter);
    let done: Operation;
    // After a fault, a write would cover up what the node has lost.
    const isUnread = (this.#readAt.get(`${node.name} ${key}`) ?? 0) < (this.#disturbedAt.get(node.name) ?? 0);
    if (lot < READ_SHARE || isUnread) done = await this.#read(node, adapter, key);
    else if (lot < READ_SHARE + CAS_SHARE && cas !== undefined && from !== undefined)
      done = await this.#perform(node, { f: 'cas', key, from, value }, (call) => cas(call, from, value));
    else done = await this.#perform(node, { f: 'write', key, value }, (call) => adapter.write(call, value));
    this.#onRegisters.push(done);
    if (done.outcome === 'ok' && done.value !== null)
      this.#seen.set(key, [...new Set([done.value, ...(this.#seen.get(key) ?? [])])].slice(0, 2 * RIVALS));
    return done;
  }

  async #read(node: Server, adapter: Adapter, key: string, leastMs = 0): Promise<Operation> {
    const done = await this.#perform(
      node,
      { f: 'read', key, value: null },
      (call) => adapter.read(call),
      leastMs,
    );
    if (done.outcome === 'ok') this.#readAt.set(`${node.name} ${key}`, done.invokedAt);
    return done;
  }

  #useBank(node: Server, adapter: Adapter, account: string): Promise<Operation> {
    if (this.#modules.random() < READ_SHARE)
      return this.#perform(node, { f: 'balances', key: '', value: null }, async (call) =>
        adapter.balances?.(call),
      );
    return this.#perform(node, { f: 'transfer', key: account, value: null }, async (call) =>
      adapter.transfer?.(call, COMMON_ACCOUNT, account),
    );
  }

  #probe(node: Server): Promise<Operation> {
    return this.#perform(node, { f: 'probe', key: '', value: null }, async (call) => {
      const value = (await this.#modules.probe?.(call)) ?? null;
      const isUsual = (one: Operation): boolean => one.outcome === 'ok' && one.value === value;
      if (this.#healedAt === null || [...this.#early.values()].flat().some(isUsual)) return value;
      throw new Error(`unlike before: ${value}`);
    });
  }

  async #perform(
    node: Server,
    asking: Asking,
    work: (call: AdapterCall) => Promise<unknown>,
    leastMs = 0,
  ): Promise<Operation> {
    const { history, secrets } = this.#modules;
    const { f, ...input } = asking;
    const value = { ...input, from: input.from && secrets.getAlias(input.from) };
    const { invokedAt, complete } = history.invoke({ f: `adapter.${f}`, value, node: node.name });
    const result: Answer = await this.#call(node, asking.key, work, leastMs).then(
      (answer) => resultOf(asking, answer),
      (error: unknown) => ({
        // Reads and probes change nothing, so an unanswered one counts as failed.
        outcome: isRead(asking) || asking.f === 'probe' ? ('fail' as const) : ('info' as const),
        reason: errorMessage(error).slice(0, 250),
      }),
    );
    const { outcome, value: read, balances, isMismatch, reason = isMismatch ? MISMATCH : 'refused' } = result;
    const endedAt =
      outcome === 'ok'
        ? complete(outcome, { value: read && secrets.getAlias(read), balances })
        : complete(outcome, null, secrets.redact(reason));
    const operation = { ...asking, node: node.name, invokedAt, endedAt, ...result };
    this.#succeededAt.set(f, Math.max(this.#succeededAt.get(f) ?? -1, outcome === 'ok' ? invokedAt : -1));
    if (result.reason !== undefined) this.#lastError = `${node.name}: ${result.reason}`;
    if (isService(operation)) this.#served = node;
    if (this.#healedAt === null && (f === 'add' || f === 'probe'))
      this.#early.set(node.name, [...(this.#early.get(node.name) ?? []), operation].slice(-KNOWN_AFTER));
    return operation;
  }

  async #call<T>(
    node: Server,
    key: string,
    work: (call: AdapterCall) => Promise<T>,
    leastMs = 0,
  ): Promise<T> {
    const { target, variables } = this.#modules;
    const signal = AbortSignal.timeout(Math.max(leastMs, target.clients.timeout));
    return untilAborted(
      work({ node, key, variables: { ...variables, id: String(this.#next()) }, signal }),
      signal,
    );
  }

  #next(): number {
    return (this.#count += 1);
  }
}

/** An adapter module is third-party code, so a return value outside the contract tells us nothing. */
function resultOf(asking: Asking, answer: unknown): Answer {
  if (asking.f === 'probe') return { outcome: 'ok', value: answer as string | null };
  if (answer === 'mismatch' && ['cas', 'update'].includes(asking.f))
    return { outcome: 'fail', isMismatch: true };
  if (!isRead(asking) && typeof answer === 'boolean') return { outcome: answer ? 'ok' : 'fail' };
  if (asking.f === 'read' && (answer === null || typeof answer === 'string'))
    return { outcome: 'ok', value: answer?.slice(0, 1_000) ?? null };
  const balances = asking.f === 'balances' ? Balances.safeParse(answer).data : undefined;
  if (balances !== undefined) return { outcome: 'ok', balances };
  return {
    outcome: isRead(asking) ? 'fail' : 'info',
    reason: `the adapter returned a wrong ${typeof answer}`,
  };
}
