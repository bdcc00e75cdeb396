/** The clients of a user's workloads. They call the user's functions, and record each call and the final checks. */
import { z } from 'zod';
import type { Cluster, ClusterNode } from '../../core/cluster.ts';
import { findBudgetMs } from '../../core/history/properties.ts';
import type { RunClaims } from '../../core/history/properties.ts';
import { LimitExceededError, NotSteadyError } from '../../core/lab.ts';
import type { RunContext } from '../../core/lab.ts';
import { errorMessage } from '../../core/util/error-message.ts';
import { pollProblem } from '../../core/util/poll.ts';
import type { WorkloadClients } from '../../core/workload.ts';
import { ITEM_RULES } from './checkers.ts';
import { CHECKED, LISTED } from './history.ts';
import type { Listed } from './history.ts';
import type { Invoke, InvocationResult } from './host.ts';
import type { CallRecord } from './types.ts';

export interface CustomOptions {
  readonly workloads: readonly CustomWorkload[];
  readonly checks: readonly string[];
  readonly invoke: Invoke;
  readonly claims: RunClaims;
  /** how long each call may take to succeed: before the first fault, and after a heal */
  readonly limitMs: number;
}

export interface CustomWorkload {
  readonly name: string;
  readonly clients?: number | undefined;
  readonly everyMs: number;
  /** `submit` among them, if it has items */
  readonly calls: readonly string[];
  readonly hasItems: boolean;
}

/** How long a final check is repeated, unless its claim says otherwise. A guess: queues retry within seconds. */
export const SETTLE_MS = 20_000;
const CLIENTS = 4;
const LOOK_EVERY_MS = 250;
/** A try of a check or a list may always take this long. */
const TRY_MS_MIN = 10_000;
/** A longer value is recorded as the start of its text. */
const VALUE_CHARS_MAX = 4_000;
const PAGE_ITEMS = 10_000;

const Items = z.array(
  z.union([z.string(), z.object({ id: z.string(), processed: z.union([z.boolean(), z.int().min(0)]) })]),
);

/** A cluster may outlive a run, with its items. */
const LAST_IDS = new WeakMap<Cluster, number>();

function nextIdOn(cluster: Cluster): number {
  const id = (LAST_IDS.get(cluster) ?? 0) + 1;
  LAST_IDS.set(cluster, id);
  return id;
}

export class CustomClients implements WorkloadClients {
  readonly #lab: RunContext;
  readonly #servers: readonly ClusterNode[];
  readonly #options: CustomOptions;
  readonly #calls: CallRecord[] = [];
  /** by `f`: when its newest successful call began, and its last error */
  readonly #latest = new Map<string, { readonly okAt: number; readonly error: string }>();
  readonly #stopping = new AbortController();
  /** the open calls, each with when it began */
  readonly #open = new Map<AbortController, number>();
  readonly #loops: Promise<void>[] = [];
  /** by workload: what its last list said about processing */
  readonly #shows = new Map<string, 'ids' | 'flags' | undefined>();
  #healedAt = 0;

  /** @param servers the nodes that clients use */
  constructor(lab: RunContext, servers: readonly ClusterNode[], options: CustomOptions) {
    this.#lab = lab;
    this.#servers = servers;
    this.#options = options;
  }

  async start(): Promise<void> {
    const { workloads, limitMs } = this.#options;
    for (const workload of workloads) {
      const { name, calls, clients = Math.max(CLIENTS, this.#servers.length) } = workload;
      for (const call of calls) this.#latest.set(`${name}.${call}`, { okAt: -1, error: 'no call has ended' });
      for (let client = 0; client < clients; client += 1) this.#loops.push(this.#work(workload, client));
    }
    const failing = await this.#until(limitMs, async () => this.#whyNotServed(0));
    if (failing !== null)
      throw new NotSteadyError(`a call never succeeded in ${limitMs / 1000} s: ${failing}`);
    for (const { name } of workloads.filter(({ hasItems }) => hasItems)) {
      const missing = await this.#until(limitMs, async () => {
        const listed = await this.#list(name, limitMs);
        if (typeof listed === 'string') return listed;
        if (listed.length === 0) return 'it has none of the ids that were given to submit';
        return listed.some(([, processed]) => processed > 0) ? null : 'no item is processed';
      });
      if (missing !== null)
        throw new NotSteadyError(`${name}.list does not work before any fault: ${missing}`);
    }
  }

  watch(): { onHealed(at: number): void } {
    return { onHealed: (at) => void (this.#healedAt = Math.max(this.#healedAt, at)) };
  }

  async recover(healedAt: number): Promise<void> {
    const { limitMs } = this.#options;
    const failing = await this.#until(limitMs, async () => this.#whyNotServed(healedAt));
    if (failing !== null) throw new LimitExceededError('each call to succeed again', limitMs, failing);
  }

  /** Gives up on a call that has outlasted the claim `calls-end`. */
  async stop(): Promise<void> {
    const { history, signal, time } = this.#lab;
    const limitMs = findBudgetMs(this.#options.claims, 'calls-end') ?? SETTLE_MS;
    this.#stopping.abort();
    while (this.#open.size > 0) {
      for (const [call, invokedAt] of this.#open)
        if (signal.aborted || history.now() - Math.max(invokedAt, this.#healedAt) > limitMs) call.abort();
      await time.wait(10);
    }
    await Promise.all(this.#loops);
  }

  /** A system that has not recovered has failed already, and may still be working its way back. */
  async readFinal(isWhole: boolean): Promise<void> {
    const { workloads, checks, claims } = this.#options;
    if (!isWhole) return;
    this.#lab.progress('final checks');
    for (const { name, hasItems } of workloads) if (hasItems) await this.#listFinal(name);
    await Promise.all(checks.filter((name) => name in claims).map((name) => this.#check(name)));
  }

  async #work(workload: CustomWorkload, client: number): Promise<void> {
    const { time, random } = this.#lab;
    const { signal } = this.#stopping;
    for (await time.wait(workload.everyMs * random(), signal); !signal.aborted;) {
      await this.#call(workload, workload.calls[Math.floor(random() * workload.calls.length)] ?? '', client);
      await time.wait(workload.everyMs * (0.5 + random()), signal);
    }
  }

  async #call({ name: workload, hasItems }: CustomWorkload, call: string, client: number): Promise<void> {
    const { history, secrets, cluster, random } = this.#lab;
    const node = this.#servers[client % this.#servers.length];
    const [f, id] = [`${workload}.${call}`, `${cluster.runId.slice(-11)}-${nextIdOn(cluster)}`];
    const { invokedAt, complete } = history.invoke({ f, value: { id, client }, node: node?.name });
    const giveUp = new AbortController();
    this.#open.set(giveUp, invokedAt);
    const path = ['workloads', workload, ...(hasItems && call === 'submit' ? [] : ['calls']), call];
    const returned = await this.#invoke(path, { id, client, random: random() }, giveUp.signal, node);
    const { outcome, error } = returned;
    const text = JSON.stringify(returned.value ?? null);
    const value = text.length > VALUE_CHARS_MAX ? text.slice(0, VALUE_CHARS_MAX) : returned.value;
    const endedAt = complete(outcome, secrets.redactForeign(value ?? null), error && secrets.redact(error));
    this.#open.delete(giveUp);
    this.#calls.push({ workload, call, id, client, ...returned, value, invokedAt, endedAt });
    const { okAt = -1, error: before = '' } = this.#latest.get(f) ?? {};
    this.#latest.set(f, {
      okAt: outcome === 'ok' ? Math.max(okAt, invokedAt) : okAt,
      error: error ?? before,
    });
  }

  /** Lists until nothing is lost or unprocessed. Only the last list counts. */
  async #listFinal(workload: string): Promise<void> {
    const { history, secrets } = this.#lab;
    const limitMs = findBudgetMs(this.#options.claims, 'all-processed') ?? SETTLE_MS;
    const accepted = this.#submitted(workload).filter(({ outcome }) => outcome === 'ok');
    const awaited = ['no-lost-items', 'all-processed'].filter((name) => name in this.#options.claims);
    let listed = [] as Listed | string;
    await this.#until(limitMs, async () => {
      if (typeof (listed = await this.#list(workload, limitMs)) === 'string') return listed;
      const byId = Map.groupBy(listed, ([id]) => id);
      const countsOf = (id: string): readonly number[] => (byId.get(id) ?? []).map(([, count]) => count);
      const isOpen = (id: string): boolean =>
        awaited.some((name) => ITEM_RULES[name]?.[1](true, countsOf(id)));
      return accepted.find(({ id }) => isOpen(id))?.id ?? null;
    });
    if (typeof listed === 'string')
      return void history.add(LISTED.op({ workload, items: [], error: secrets.redact(listed) }));
    for (let at = 0; at === 0 || at < listed.length; at += PAGE_ITEMS)
      history.add(
        LISTED.op({ workload, shows: this.#shows.get(workload), items: listed.slice(at, at + PAGE_ITEMS) }),
      );
  }

  /** @returns the submitted items that it lists, or why there is no list */
  async #list(workload: string, limitMs: number): Promise<Listed | string> {
    const { value, error } = await this.#invoke(['workloads', workload, 'list'], {}, this.#deadline(limitMs));
    const items = Items.safeParse(value).data;
    if (items === undefined)
      return error ?? `it must return ids or { id, processed }, not ${JSON.stringify(value)?.slice(0, 200)}`;
    const kinds = new Set(items.map((item) => (typeof item === 'string' ? 'ids' : typeof item.processed)));
    this.#shows.set(workload, kinds.has('number') ? undefined : kinds.has('boolean') ? 'flags' : 'ids');
    const ids = new Set(this.#submitted(workload).map(({ id }) => id));
    return items
      .map((item) =>
        typeof item === 'string' ? ([item, 1] as const) : ([item.id, Number(item.processed)] as const),
      )
      .filter(([id]) => ids.has(id));
  }

  async #check(name: string): Promise<void> {
    const { history, secrets } = this.#lab;
    const limitMs = findBudgetMs(this.#options.claims, name) ?? SETTLE_MS;
    let tries = 0;
    const problem = await this.#until(limitMs, async () => {
      tries += 1;
      const { value = true, error } = await this.#invoke(
        ['checks', name],
        { calls: this.#calls },
        this.#deadline(limitMs),
      );
      return error ?? (value ? null : `it returned ${JSON.stringify(value)}`);
    });
    history.add(CHECKED.op({ name, tries, ...(problem !== null && { error: secrets.redact(problem) }) }));
  }

  /** @param node whose URL the function gets */
  async #invoke(
    path: string[],
    context: object,
    signal: AbortSignal,
    node = this.#servers[0],
  ): Promise<InvocationResult> {
    let url: string;
    try {
      // This throws if the node does not run.
      const direct = node?.endpoint();
      const { host, port } = node?.stableEndpoint?.() ?? direct ?? {};
      url = `http://${host}:${port}`;
    } catch (error) {
      return { outcome: 'fail', error: errorMessage(error) };
    }
    return this.#options.invoke({ path, context: { ...context, url } }, signal);
  }

  #deadline(limitMs: number): AbortSignal {
    return AbortSignal.any([this.#lab.signal, AbortSignal.timeout(Math.max(TRY_MS_MIN, limitMs))]);
  }

  #submitted(name: string): readonly CallRecord[] {
    return this.#calls.filter(({ workload, call }) => workload === name && call === 'submit');
  }

  #whyNotServed(since: number): string | null {
    const failing = [...this.#latest].filter(([, { okAt }]) => okAt < since);
    return failing.map(([f, { error }]) => `${f}: ${error}`).join('; ') || null;
  }

  /** Asks until nothing is wrong. @returns what was still wrong at the limit */
  async #until(limitMs: number, question: () => Promise<string | null>): Promise<string | null> {
    const { signal, time } = this.#lab;
    const wrong = await pollProblem(question, { everyMs: LOOK_EVERY_MS, budgetMs: limitMs, signal, time });
    signal.throwIfAborted();
    return wrong;
  }
}
