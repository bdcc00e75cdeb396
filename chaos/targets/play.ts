/**
 * Plays an experiment on a target: waits until it serves, performs the steps one after the other while clients work,
 * and reads everything in the end. It only acts and records; the judges decide afterwards.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { FaultError } from '../kernel/fault.ts';
import type { Evidence, Fault } from '../kernel/fault.ts';
import { say } from '../kernel/messages/message.ts';
import { poll } from '../kernel/poll.ts';
import { seeded, shuffled } from '../kernel/seeded.ts';
import { strike } from '../nemesis/strike.ts';
import type { Proven } from '../reports/stored.ts';
import type { Adapter } from './adapter-types.ts';
import { Clients } from './clients.ts';
import type { TargetCluster } from './cluster.ts';
import { faultOf, hasBank } from './experiment.ts';
import type { Experiment, Step } from './experiment.ts';
import { choose, faultOn, needsLeader } from './faults.ts';
import { isService } from './history.ts';
import type { Line, Operation } from './history.ts';
import type { TargetNode } from './node.ts';

export interface PlayModules {
  readonly cluster: TargetCluster;
  readonly seed: number;
  readonly signal: AbortSignal;
  /** ms since the epoch at which the history's clock is 0 */
  readonly epoch: number;
  readonly now: () => number;
  readonly record: (line: Line) => void;
  readonly prove: (proof: Proven) => void;
  readonly progress: (line: string) => void;
  /** default: `STABLE_MS` */
  readonly stableMs?: number | undefined;
  /** for mutants */
  readonly tamper?: ((fault: Fault) => Fault) | undefined;
}

/** The target did not work before any fault, so the run says nothing about faults. */
export class NotSteadyError extends Error {
  readonly code = 'not_steady';
}

/** Guesses, all generous: a timeout should mean a broken target, not a slow machine. */
const START_LIMIT_MS = 120_000;
const RECOVERY_LIMIT_MS = 60_000;
const LEADER_LIMIT_MS = 20_000;
const READ_LIMIT_MS = 60_000;
/** How long nodes may still differ after the clients have stopped. */
const SETTLE_LIMIT_MS = 15_000;
/** How long the nodes must keep serving after a fault to count as recovered. */
const STABLE_MS = 5_000;
/** How long clients continue after that. */
const AFTERMATH_MS = 2_000;
/** How much longer they continue while some kind of request has not succeeded since the last fault. */
const LATE_SUCCESS_LIMIT_MS = 10_000;
const LOOK_EVERY_MS = 200;

export class Play {
  readonly #modules: PlayModules;
  readonly #clients: Clients;
  /** Only for choosing nodes. Clients have their own generator, because their number of draws depends on timing. */
  readonly #random: () => number;
  /** start time of the newest successful request */
  #servedAt = -Infinity;
  /** the same for each kind of request that was tried */
  readonly #succeededAt = new Map<Operation['f'], number>();
  /** when the target last recovered */
  #recoveredAt = -Infinity;
  /** when the last fault ended */
  #liftedAt = -Infinity;
  #lastTrouble = '';

  constructor(modules: PlayModules) {
    const { cluster, seed, now } = modules;
    const { target, servers, variables } = cluster;
    const record = (operation: Operation): void => this.#record(operation);
    this.#modules = modules;
    this.#random = seeded(seed);
    this.#clients = new Clients({ target, servers, variables, random: seeded(~seed), now, record });
  }

  /** @throws NotSteadyError, FaultError, FaultUnsupportedError, or the signal's reason */
  async play({ steps, claims }: Experiment): Promise<void> {
    const { recovery = false } = claims;
    const { cluster, signal, now } = this.#modules;
    await this.#prepare();
    this.#clients.start({ hasBank: hasBank(claims) });
    try {
      await this.#require(START_LIMIT_MS, 'no request succeeds', this.#whyNotServing(now()));
      await this.#mark('steady');
      const limitMs = Math.max(RECOVERY_LIMIT_MS, recovery === false ? 0 : recovery);
      let hasRecovered = true;
      for (const [id, step] of steps.entries()) {
        await delay(step.after, null, { signal });
        this.#clients.serving.fixBaseline();
        hasRecovered =
          (id === 0 || (await this.#keepsServing(limitMs))) && (await this.#strike(step, id, limitMs));
        if (!hasRecovered) break;
      }
      await delay(AFTERMATH_MS, null, { signal });
      if (hasRecovered) {
        await this.#awaitRestarts(limitMs);
        if (await this.#keepsServing(limitMs)) await this.#awaitLateSuccesses();
      }
      await this.#mark('end');
    } finally {
      await this.#clients.stop();
    }
    if (cluster.target.adapter !== null) await this.#readFinals(cluster.target.adapter);
  }

  async #prepare(): Promise<void> {
    const { cluster, progress } = this.#modules;
    progress('steady state');
    await this.#require(START_LIMIT_MS, 'not ready', () => this.#whyNotReady());
    for (const probe of cluster.target.setup)
      await this.#require(START_LIMIT_MS, 'the set-up fails', async () => {
        let trouble: string | null = null;
        for (const node of cluster.servers)
          if ((trouble = await cluster.trouble(node, probe)) === null) break;
        return trouble;
      });
    await cluster.flushDisks();
  }

  /** A `may-restart` node may exit, but counts as dead if it does not come back. */
  async #awaitRestarts(limitMs: number): Promise<void> {
    const { cluster, now, record } = this.#modules;
    const missing = (): readonly TargetNode[] =>
      cluster.nodes.filter(({ state, service }) => state === 'stopped' && service['may-restart'] === true);
    await this.#until(limitMs, async () => (missing().length === 0 ? null : 'not restarted'));
    for (const { name } of missing()) record({ type: 'death', node: name, at: now() });
  }

  /**
   * Waits until all nodes are ready, and have served as before the first fault for a while.
   *
   * @param readyAt since when they are known to be ready
   * @returns since when they serve; null: not within the limit
   */
  async #awaitRecovery(limitMs: number, readyAt: number | null = null): Promise<number | null> {
    const { now, record, progress, stableMs = STABLE_MS } = this.#modules;
    const trouble = await this.#until(limitMs + stableMs, async () => {
      const notReady = await this.#whyNotReady();
      readyAt = notReady === null ? (readyAt ?? now()) : null;
      if (readyAt === null) return notReady;
      const back = this.#clients.serving.backSince(readyAt, stableMs);
      if ('missing' in back) return back.missing;
      this.#recoveredAt = back.at;
      return null;
    });
    if (trouble === null) return this.#recoveredAt;
    progress(`no recovery: ${trouble}`);
    record({ type: 'outage', at: now(), reason: trouble.slice(0, 500) });
    return null;
  }

  /** A target that has recovered may break again without a new fault. */
  async #keepsServing(limitMs: number): Promise<boolean> {
    return (await this.#awaitRecovery(limitMs, this.#recoveredAt)) !== null;
  }

  async #awaitLateSuccesses(): Promise<void> {
    await this.#until(LATE_SUCCESS_LIMIT_MS, async () =>
      Math.min(...this.#succeededAt.values()) >= this.#liftedAt ? null : 'no success',
    );
  }

  async #mark(mark: 'steady' | 'end'): Promise<void> {
    const { cluster, now, record } = this.#modules;
    record({ type: 'mark', mark, at: now() });
    const all = await Promise.all(cluster.nodes.map((node) => node.usage()));
    const total = (of: 'cpuMs' | 'memoryBytes'): number =>
      Math.round(all.reduce((sum, one) => sum + one[of], 0));
    record({ type: 'usage', at: now(), cpuMs: total('cpuMs'), memoryBytes: total('memoryBytes') });
  }

  /** @returns whether the target recovered */
  async #strike(step: Step, id: number, recoveryLimitMs: number): Promise<boolean> {
    const { cluster, signal, epoch, now, record, prove, progress } = this.#modules;
    const { kind, who } = faultOf(step);
    const nodes = choose(who, await this.#ranked(needsLeader(who)), cluster.nodes);
    const planned = faultOn(cluster, step, nodes);
    const fault = this.#modules.tamper?.(planned) ?? planned;
    const lastsMs = kind === 'crash' ? 0 : step.for;
    const proof = (what: 'proof.in-force' | 'proof.gone', evidence: Evidence): void =>
      prove({ what: say(what, { id, kind: say(`fault.${kind}`) }), at: now(), evidence });
    progress(`#${id} ${kind} of ${nodes.join(', ')}: ${fault.means}`);
    let begunAt = 0;
    let hasRecovered = false;
    const held = (share: number): Promise<null> =>
      delay(Math.max(0, begunAt + share * lastsMs - now()), null, { signal });
    const gone = await strike(fault, {
      inForce: async ({ beganAt }) => {
        begunAt = beganAt - epoch;
        await held(0.5);
      },
      // The evidence is gathered while the fault lasts anyway, so that it does not lengthen an outage.
      look: async (evidence) => (await Promise.all([evidence(), held(1)]))[0],
      proven: (evidence) => proof('proof.in-force', evidence),
      lifted: async (at) => {
        progress(`#${id} lifted`);
        const liftedAt = at - epoch;
        this.#liftedAt = liftedAt;
        const recoveredAt = await this.#awaitRecovery(recoveryLimitMs);
        hasRecovered = recoveredAt !== null;
        record({ type: 'fault', id, kind, nodes, begunAt, liftedAt, recoveredAt });
      },
    });
    proof('proof.gone', gone);
    return hasRecovered;
  }

  /** The nodes that clients use, in the order of the seed. If asked for, the leader comes first. */
  async #ranked(isLeaderFirst: boolean): Promise<readonly TargetNode[]> {
    const { cluster, signal } = this.#modules;
    const { leader: probe } = cluster.target;
    const nodes = shuffled(cluster.servers, this.#random);
    if (!isLeaderFirst || probe === undefined) return nodes;
    const onlyLeader = async (): Promise<TargetNode | null> => {
      const troubles = await Promise.all(nodes.map((node) => cluster.trouble(node, probe)));
      const [first = null, ...others] = nodes.filter((_node, i) => troubles[i] === null);
      return others.length === 0 ? first : null;
    };
    const leader = await poll(onlyLeader, { everyMs: LOOK_EVERY_MS, budgetMs: LEADER_LIMIT_MS, signal });
    if (leader === null) throw new FaultError('there is no single leader to strike');
    return [leader, ...nodes.filter((node) => node !== leader)];
  }

  /** Reads until all nodes show the same, or the time is over. Only the last round counts. */
  async #readFinals(adapter: Adapter): Promise<void> {
    const { cluster, signal, record, progress } = this.#modules;
    progress('final reads');
    let finals: readonly Line[] = [];
    await this.#until(SETTLE_LIMIT_MS, async () => {
      const deadline = AbortSignal.any([signal, AbortSignal.timeout(READ_LIMIT_MS)]);
      const read = await Promise.all(
        cluster.servers.map((node) => this.#clients.readFinal(node, adapter, deadline)),
      );
      finals = read;
      return this.#clients.areSettled(read) ? null : 'the nodes differ';
    });
    signal.throwIfAborted();
    for (const final of finals) record(final);
  }

  #record(operation: Operation): void {
    const { f, outcome, invokedAt } = operation;
    const before = this.#succeededAt.get(f) ?? -Infinity;
    this.#succeededAt.set(f, outcome === 'ok' ? Math.max(before, invokedAt) : before);
    if (isService(operation)) this.#servedAt = Math.max(this.#servedAt, invokedAt);
    else if (operation.reason !== undefined) this.#lastTrouble = `${operation.node}: ${operation.reason}`;
    this.#modules.record(operation);
  }

  #whyNotServing(since: number): Question {
    const names = this.#modules.cluster.servers.map(({ name }) => name);
    return async () =>
      this.#servedAt >= since && this.#clients.serving.knows(names)
        ? null
        : this.#lastTrouble || 'all are refused';
  }

  async #whyNotReady(): Promise<string | null> {
    const { cluster } = this.#modules;
    const troubles = await Promise.all(
      cluster.nodes.map(async (node) => {
        // The node may exit during the probe.
        const trouble = await cluster.whyNotReady(node).catch((error: unknown) => (error as Error).message);
        return trouble === null ? [] : `${node.name}: ${trouble}`;
      }),
    );
    return troubles.flat().join('; ') || null;
  }

  async #require(limitMs: number, what: string, question: Question): Promise<void> {
    const trouble = await this.#until(limitMs, question);
    if (trouble !== null) throw new NotSteadyError(`${what} after ${limitMs / 1000} s: ${trouble}`);
  }

  /** Asks until nothing is wrong. @returns what was still wrong at the limit */
  async #until(limitMs: number, question: Question): Promise<string | null> {
    let trouble: string | null = null;
    const isFine = async (): Promise<true | null> => ((trouble = await question()) === null ? true : null);
    await poll(isFine, { everyMs: LOOK_EVERY_MS, budgetMs: limitMs, signal: this.#modules.signal });
    return trouble;
  }
}

/** @returns what is wrong; null: nothing */
type Question = () => Promise<string | null>;
