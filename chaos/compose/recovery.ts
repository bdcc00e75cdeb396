/**
 * The first workload of a compose project. It has no clients: it waits until the project is ready and set up, and then
 * follows the calls of all other workloads. The project has recovered when all nodes are ready, and have served as
 * before the first fault for a while.
 */
import { CallTracker } from '../core/history/call.ts';
import type { Call } from '../core/history/call.ts';
import { LAB_EVENTS } from '../core/history/events.ts';
import { LONGEST_GAP, recoveryFrom } from '../core/history/measures.ts';
import { findBudgetMs } from '../core/history/properties.ts';
import type { RunClaims } from '../core/history/properties.ts';
import { LimitExceededError } from '../core/lab.ts';
import type { RunContext } from '../core/lab.ts';
import { errorMessage } from '../core/util/error-message.ts';
import { poll } from '../core/util/poll.ts';
import type { WorkloadClients, FaultWatch, Injection, TargetWorkload } from '../core/workload.ts';
import { isService, operationOf } from '../workloads/adapter/adapter-lines.ts';
import { isCustom } from '../workloads/custom/history.ts';
import { RECOVERY_CHECKS } from './claims.ts';
import type { TargetCluster } from './cluster.ts';
import { Serving } from './serving.ts';

/** Guesses, all generous: a timeout should mean a broken target, not a slow machine. */
const RECOVERY_LIMIT_MS = 60_000;
const STABLE_MS = 5_000;
/** How long clients continue after the last recovery, as a share of the stable time. */
const AFTERMATH = 0.4;
/** Below this stable time, a fault of a link is not followed by health checks, which take half a second. */
const HASTY_MS = 1_000;
const LOOK_EVERY_MS = 200;

/** @param stableMs how long the nodes must keep serving after a fault to count as recovered */
export function recoveryWorkload(stableMs = STABLE_MS): TargetWorkload {
  return {
    ...RECOVERY_CHECKS,
    open: (lab, { claims }) => new Recovery(lab, claims, stableMs),
  };
}

class Recovery implements WorkloadClients {
  /** Only the restart policy starts a node that has crashed, and probes need its ports open. */
  readonly checksHealLate = true;
  readonly #lab: RunContext;
  readonly #cluster: TargetCluster;
  readonly #claims: RunClaims;
  readonly #stableMs: number;
  readonly #serving = new Serving();
  /** the end of the last call that shows service, and the longest time without one */
  #outage: { lastAt: number; from: number; ms: number } | null = null;
  #lastFault = { id: 0, healedAt: -Infinity };
  /** null: there has been no fault yet */
  #recoveredAt: number | null = null;
  #isStopped = false;
  /** whether a node may have become unready since all were last seen ready */
  #mayBeUnready = true;

  constructor(lab: RunContext, claims: RunClaims, stableMs: number) {
    this.#lab = lab;
    this.#cluster = lab.cluster as TargetCluster;
    this.#claims = claims;
    this.#stableMs = stableMs;
    const calls = new CallTracker();
    lab.history.listen((op) => {
      this.#add(calls.add(op));
      if (LAB_EVENTS.mark.is(op) && op.value === 'steady')
        this.#outage = { lastAt: op.time, from: op.time, ms: 0 };
    });
  }

  async start(): Promise<void> {
    const cluster = this.#cluster;
    this.#lab.progress('steady state');
    await cluster.require('not ready', () => this.#whyNotReady());
    for (const probe of cluster.target.setup)
      await cluster.require('the set-up fails', async () => {
        let trouble: string | null = null;
        for (const node of cluster.servers)
          if ((trouble = await cluster.trouble(node, probe)) === null) break;
        return trouble;
      });
    await cluster.flushDisks();
  }

  /** A target that has recovered may break again without a new fault. */
  async beforeRound(): Promise<void> {
    if (!this.#cluster.hasFaults) await this.#cluster.requireRunning();
    this.#cluster.hasFaults = true;
    this.#serving.fixBaseline();
    if (this.#recoveredAt !== null) await this.#awaitRecovery(this.#recoveredAt);
  }

  watch({ id, spec }: Injection): FaultWatch {
    this.#mayBeUnready ||= spec.kind !== 'link';
    return { onHealed: (healedAt) => void (this.#lastFault = { id, healedAt }) };
  }

  async recover(healedAt: number): Promise<void> {
    this.#lastFault = { ...this.#lastFault, healedAt };
    const recoveredAt = await this.#awaitRecovery(null);
    this.#lab.history.add(LAB_EVENTS.mark.op('recovered'), recoveredAt);
    this.#measureRecovery(recoveredAt);
  }

  async coolDown(): Promise<void> {
    await this.#lab.time.wait(AFTERMATH * this.#stableMs, this.#lab.signal);
    this.#mayBeUnready = true;
    await this.beforeRound();
  }

  async stop(): Promise<void> {
    this.#endOutage(this.#lab.history.now());
    this.#isStopped = true;
  }

  async readFinal(): Promise<void> {
    const { from = 0, ms = Infinity } = this.#outage ?? {};
    const budgetMs = findBudgetMs(this.#claims, 'availability');
    this.#lab.recordMeasurement({ what: LONGEST_GAP, from, ms, budgetMs, round: 0 });
  }

  /** @param readyAt since when all nodes are known to be ready. @returns since when they serve as before */
  async #awaitRecovery(readyAt: number | null): Promise<number> {
    const usualMs = RECOVERY_LIMIT_MS + (await this.#cluster.startPeriodMs());
    // Beyond its budget, the claim is broken whatever follows.
    const limitMs =
      findBudgetMs(this.#claims, 'recovery') ?? Math.max(usualMs, this.#cluster.target['start-limit'] ?? 0);
    let backAt = 0;
    const whyNotBack = async (): Promise<string | null> => {
      const isKnown =
        !this.#mayBeUnready && this.#stableMs < HASTY_MS && this.#cluster.nodes.every(({ isUp }) => isUp);
      const notReady = isKnown ? null : await this.#whyNotReady();
      this.#mayBeUnready = notReady !== null;
      readyAt = notReady === null ? (readyAt ?? this.#lab.history.now()) : null;
      if (readyAt === null) return notReady;
      const back = this.#serving.backSince(readyAt, this.#stableMs);
      if ('missing' in back) return back.missing;
      backAt = back.at;
      return null;
    };
    const { signal } = this.#lab;
    let problem = null as string | null;
    const isOver = async (): Promise<true | null> =>
      (problem = await whyNotBack()) === null || (await this.#hasLostNode()) || null;
    await poll(isOver, {
      everyMs: Math.min(LOOK_EVERY_MS, this.#stableMs / 4),
      budgetMs: limitMs + this.#stableMs,
      signal,
    });
    if (problem === null) return (this.#recoveredAt = backAt);
    this.#measureRecovery(Infinity);
    const what = `the recovery from fault ${this.#lastFault.id}`;
    throw new LimitExceededError(what, limitMs, problem.slice(0, 500));
  }

  /** No fault is in force, so only a restart policy could bring back a node that has exited. */
  async #hasLostNode(): Promise<boolean> {
    for (const node of this.#cluster.nodes)
      if (!node.isUp && (await node.inspect()).State.Status === 'exited') return true;
    return false;
  }

  #measureRecovery(recoveredAt: number): void {
    const { id, healedAt: from } = this.#lastFault;
    const [ms, budgetMs] = [Math.max(0, recoveredAt - from), findBudgetMs(this.#claims, 'recovery')];
    this.#lab.recordMeasurement({ what: recoveryFrom(id), from, ms, budgetMs, round: id });
  }

  #add(call: Call | null): void {
    const operation = operationOf(call);
    // A swap fails by design, and an update may be one.
    if (operation !== null && operation.f !== 'cas' && operation.f !== 'update') this.#serving.add(operation);
    // So may a user's call be refused by design, such as an order of what is sold out.
    if (isCustom(call) && call.outcome !== 'fail') this.#serving.add({ ...call, reason: call.error });
    if (call?.outcome === 'ok' && (operation === null || isService(operation))) this.#endOutage(call.endedAt);
  }

  #endOutage(at: number): void {
    if (this.#outage === null || this.#isStopped) return;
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
}
