/**
 * Drives the project of a target file through a run. It has recovered when all nodes are ready, and have served as
 * before the first fault for a while.
 */
import { OF_BANK } from '../workloads/adapter/index.ts';
import { isService, READBACK } from '../workloads/adapter/adapter-lines.ts';
import type { Operation, Readback } from '../workloads/adapter/adapter-lines.ts';
import { LONGEST_GAP, recoveryFrom } from '../core/history/measures.ts';
import { budgetOf } from '../core/history/properties.ts';
import type { Claims } from '../core/history/properties.ts';
import { errorMessage } from '../core/util/error-message.ts';
import { poll } from '../core/util/poll.ts';
import type { Secrets } from '../core/util/secrets.ts';
import type { Clients as Running, FaultWatch, Injection } from '../core/workload.ts';
import { LimitExceededError, NotSteadyError } from '../core/lab.ts';
import type { Lab } from '../core/lab.ts';
import { Clients } from '../workloads/adapter/clients.ts';
import type { TargetCluster } from './cluster.ts';
import { LAB } from '../core/history/events.ts';

interface DriverOptions {
  readonly claims: Claims;
  readonly secrets: Secrets;
  /** how long the nodes must keep serving after a fault to count as recovered; default `STABLE_MS` */
  readonly stableMs?: number | undefined;
}

/** Guesses, all generous: a timeout should mean a broken target, not a slow machine. */
export const START_LIMIT_MS = 120_000;
const RECOVERY_LIMIT_MS = 60_000;
const READ_LIMIT_MS = 60_000;
/** How long nodes may still differ after the clients have stopped. */
const SETTLE_LIMIT_MS = 15_000;
const STABLE_MS = 5_000;
/** How long clients continue after the last recovery. */
const AFTERMATH_MS = 2_000;
/** How much longer they continue while some kind of request has not succeeded since the last fault. */
const LATE_SUCCESS_LIMIT_MS = 10_000;
const LOOK_EVERY_MS = 200;

export class TargetDriver implements Running {
  /** Only the restart policy starts a node that has crashed, and probes need its ports open. */
  readonly checksHealLate = true;
  readonly #lab: Lab;
  readonly #cluster: TargetCluster;
  readonly #options: DriverOptions;
  readonly #clients: Clients;
  /** start time of the newest successful request of each kind that was tried */
  readonly #succeededAt = new Map<Operation['f'], number>();
  #hasServed = false;
  /** the end of the last acknowledged write or answered probe, and the longest time without one */
  #outage: { lastAt: number; from: number; ms: number } | null = null;
  #lastFault = { id: 0, healedAt: -Infinity };
  /** null: there has been no fault yet */
  #recoveredAt: number | null = null;
  #stoppedAt: number | undefined;
  #lastTrouble = '';
  #startPeriodMs = 0;

  constructor(lab: Lab, cluster: TargetCluster, options: DriverOptions) {
    const { target, servers, variables } = cluster;
    this.#lab = lab;
    this.#cluster = cluster;
    this.#options = options;
    const ended = (operation: Operation): void => this.#take(operation);
    this.#clients = new Clients({ ...lab, target, servers, variables, secrets: options.secrets, ended });
  }

  async start(): Promise<void> {
    const cluster = this.#cluster;
    this.#lab.progress('steady state');
    this.#startPeriodMs = await cluster.startPeriodMs();
    await this.#require('not ready', () => this.#whyNotReady());
    for (const probe of cluster.target.setup)
      await this.#require('the set-up fails', async () => {
        let trouble: string | null = null;
        for (const node of cluster.servers)
          if ((trouble = await cluster.trouble(node, probe)) === null) break;
        return trouble;
      });
    await cluster.flushDisks();
    this.#clients.start({ hasBank: OF_BANK.some(({ name }) => name in this.#options.claims) });
    const names = cluster.servers.map(({ name }) => name);
    await this.#require('no request succeeds', async () =>
      this.#hasServed && this.#clients.serving.knows(names) ? null : this.#lastTrouble || 'all are refused',
    );
    const now = this.#lab.history.now();
    this.#outage = { lastAt: now, from: now, ms: 0 };
  }

  /** A target that has recovered may break again without a new fault. */
  async beforeRound(): Promise<void> {
    if (!this.#cluster.hasFaults) await this.#cluster.requireRunning();
    this.#cluster.hasFaults = true;
    this.#clients.serving.fixBaseline();
    if (this.#recoveredAt !== null) await this.#awaitRecovery(this.#recoveredAt);
  }

  watch({ id }: Injection): FaultWatch {
    return {
      healed: (healedAt) => void (this.#lastFault = { id, healedAt }),
    };
  }

  async recover(healedAt: number): Promise<void> {
    this.#lastFault = { ...this.#lastFault, healedAt };
    const recoveredAt = await this.#awaitRecovery(null);
    this.#lab.history.add(LAB.mark.op('recovered'), recoveredAt);
    this.#measureRecovery(recoveredAt);
  }

  async coolDown(): Promise<void> {
    const { time, signal } = this.#lab;
    await time.wait(AFTERMATH_MS, signal);
    await this.beforeRound();
    await this.#until(LATE_SUCCESS_LIMIT_MS, async () =>
      Math.min(...this.#succeededAt.values()) >= this.#lastFault.healedAt ? null : 'no success',
    );
  }

  async readFinal(): Promise<void> {
    const { measured } = this.#lab;
    this.#endOutage(this.#stoppedAt ?? 0);
    const budgetMs = budgetOf(this.#options.claims, 'availability');
    const { from = 0, ms = Infinity } = this.#outage ?? {};
    measured({ what: LONGEST_GAP, from, ms, budgetMs, round: 0 });
    await this.#readFinals();
  }

  stop(): Promise<void> {
    this.#stoppedAt ??= this.#lab.history.now();
    return this.#clients.stop();
  }

  /** @param readyAt since when all nodes are known to be ready. @returns since when they serve as before */
  async #awaitRecovery(readyAt: number | null): Promise<number> {
    const { claims, stableMs = STABLE_MS } = this.#options;
    const limitMs = Math.max(
      RECOVERY_LIMIT_MS + this.#startPeriodMs,
      this.#cluster.target['start-limit'] ?? 0,
      budgetOf(claims, 'recovery') ?? 0,
    );
    let backAt = 0;
    const trouble = await this.#until(limitMs + stableMs, async () => {
      const notReady = await this.#whyNotReady();
      readyAt = notReady === null ? (readyAt ?? this.#lab.history.now()) : null;
      if (readyAt === null) return notReady;
      const back = this.#clients.serving.backSince(readyAt, stableMs);
      if ('missing' in back) return back.missing;
      backAt = back.at;
      return null;
    });
    if (trouble === null) return (this.#recoveredAt = backAt);
    this.#measureRecovery(Infinity);
    throw new LimitExceededError(
      `the recovery from fault ${this.#lastFault.id}`,
      limitMs,
      trouble.slice(0, 500),
    );
  }

  #measureRecovery(recoveredAt: number): void {
    const { id, healedAt: from } = this.#lastFault;
    const budgetMs = budgetOf(this.#options.claims, 'recovery');
    const ms = Math.max(0, recoveredAt - from);
    this.#lab.measured({ what: recoveryFrom(id), from, ms, budgetMs, round: id });
  }

  /** Reads until all nodes show the same, or the time is over. Only the last round counts. */
  async #readFinals(): Promise<void> {
    const { history, signal, progress } = this.#lab;
    const { servers, target } = this.#cluster;
    const { adapter } = target;
    if (adapter === null) return;
    progress('final reads');
    let finals: readonly Readback[] = [];
    await this.#until(SETTLE_LIMIT_MS, async () => {
      const deadline = AbortSignal.any([signal, AbortSignal.timeout(READ_LIMIT_MS)]);
      finals = await Promise.all(servers.map((node) => this.#clients.readFinal(node, adapter, deadline)));
      return this.#clients.areSettled(finals) ? null : 'the nodes differ';
    });
    signal.throwIfAborted();
    for (const { node, at, ...shown } of finals.map((one) => this.#clients.redacted(one)))
      history.add(READBACK.op(shown, node), at);
  }

  #take(operation: Operation): void {
    const { f, outcome, invokedAt, endedAt, node, reason } = operation;
    const before = this.#succeededAt.get(f) ?? -Infinity;
    this.#succeededAt.set(f, outcome === 'ok' ? Math.max(before, invokedAt) : before);
    if (reason !== undefined) this.#lastTrouble = `${node}: ${reason}`;
    if (!isService(operation)) return;
    this.#hasServed = true;
    this.#endOutage(endedAt);
  }

  #endOutage(at: number): void {
    if (this.#outage === null) return;
    const { lastAt: from, ms } = this.#outage;
    this.#outage = { ...this.#outage, ...(at - from > ms && { from, ms: at - from }), lastAt: at };
  }

  async #whyNotReady(): Promise<string | null> {
    const troubles = await Promise.all(
      this.#cluster.nodes.map(async (node) => {
        // The node may exit during the probe.
        const trouble = await this.#cluster.whyNotReady(node).catch(errorMessage);
        return trouble === null ? [] : `${node.name}: ${trouble}`;
      }),
    );
    return troubles.flat().join('; ') || null;
  }

  async #require(what: string, question: Question): Promise<void> {
    const limitMs = this.#cluster.target['start-limit'] ?? START_LIMIT_MS + this.#startPeriodMs;
    const trouble = await this.#until(limitMs, () => this.#cluster.requireRunning().then(question));
    if (trouble !== null)
      throw new NotSteadyError(
        `${what} after ${limitMs / 1000} s: ${trouble}. The target's start-limit sets this time`,
      );
  }

  /** Asks until nothing is wrong. @returns what was still wrong at the limit */
  async #until(limitMs: number, question: Question): Promise<string | null> {
    let trouble: string | null = null;
    const isFine = async (): Promise<true | null> => ((trouble = await question()) === null ? true : null);
    await poll(isFine, { everyMs: LOOK_EVERY_MS, budgetMs: limitMs, signal: this.#lab.signal });
    return trouble;
  }
}

/** @returns what is wrong; null: nothing */
type Question = () => Promise<string | null>;
