/**
 * Runs one scenario on one target: start the cluster, play, judge, report, and clean up in any case, also after an
 * interruption. The cluster is closed before the verdict, so that anything left behind counts.
 */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { History } from '../history/history.ts';
import { BackendUnavailableError, NodeStartError } from '../cluster.ts';
import type { CloseReport, LabBackend } from '../cluster.ts';
import { FaultError, FaultUnsupportedError } from '../fault.ts';
import { isInterrupted, UncaughtError } from '../util/interrupt.ts';
import { poll } from '../util/poll.ts';
import { Secrets } from '../util/secrets.ts';
import { seeded } from '../util/seeded.ts';
import { MACHINE_TIME } from '../util/time.ts';
import type { Driver } from '../driver.ts';
import { playSchedule } from '../nemesis/play.ts';
import type { Schedule } from '../nemesis/schedule.ts';
import { LimitExceededError, NotSteadyError, ScenarioUnsupportedError } from '../lab.ts';
import type { AnyCluster, Lab, Measurement } from '../lab.ts';
import { VERSION } from './results.ts';
import type { Order, Proof, Run } from './results.ts';
import { TimelineOf } from '../../report/timeline-of.ts';
import { trouble } from './trouble.ts';
import type { Trouble, TroubleKind } from './trouble.ts';
import type { Scenario, ScheduleOptions } from '../scenario/scenario.ts';
import { describeEnvironment } from '../../backends/docker/environment.ts';
import { checkersOf, Judgement } from './judgement.ts';
import { leaveReports } from '../../report/leave.ts';
import { FILES, makeRunDirectory, newRunId, writeJson } from './run-directory.ts';
import type { Opened, Target } from '../target.ts';

export interface RunOptions {
  readonly target: Target;
  readonly scenario: Scenario;
  readonly backend: LabBackend;
  /** how many serve clients; null: the target's default */
  readonly nodes: number | null;
  readonly rounds: number;
  /** how long faults are injected; null: as long as the scenario needs */
  readonly durationMs: number | null;
  readonly seed: number;
  /** usually ./chaos-results */
  readonly resultsIn: string;
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
  /** real nodes must meet their budgets, and not only the generous limits */
  readonly strictTiming?: boolean;
  /** Replaces the scenario's steps, which then only prepare the cluster. `record` writes down those that it plays. */
  readonly act?: (lab: Lab, driver: Driver, record: (steps: Schedule['steps']) => void) => Promise<void>;
}

/** The engine may report the end of a container later than the node's first failed answer. */
const DEATH_TOLD_MS = 2_000;

/** @throws BackendUnavailableError, ResultsUnwritableError */
export function run(options: RunOptions): Promise<Run> {
  return new Running(options).toEnd();
}

/** The schedule of a run. @param supports default: every fault. @throws ScenarioUnsupportedError */
export function scheduleOf(
  options: Pick<RunOptions, 'target' | 'scenario' | 'nodes' | 'seed' | 'rounds' | 'durationMs'>,
  supports: ScheduleOptions['supports'] = () => null,
): Schedule {
  const { target, scenario, nodes, seed, rounds, durationMs } = options;
  return scenario.schedule({ layout: target.layout(nodes), seed, rounds, durationMs, supports });
}

class Running {
  readonly #options: RunOptions;
  readonly #runId = newRunId();
  /** with the target's name, so that a user's scenario cannot pass for one of the lattice */
  readonly #name: string;
  readonly #nodes: readonly string[];
  readonly #directory: string;
  readonly #history: History;
  readonly #judgement: Judgement;
  readonly #timeline: TimelineOf;
  readonly #secrets = new Secrets();
  readonly #proofs: Proof[] = [];
  readonly #troubles: Trouble[] = [];
  #opened: Opened | null = null;
  #cleanUp: CloseReport = { leftovers: [], removed: 0 };
  #hasDeath = false;

  constructor(options: RunOptions) {
    const { target, scenario } = options;
    this.#options = { ...options, progress: (line) => options.progress(this.#secrets.redact(line)) };
    this.#name = target.name === undefined ? scenario.name : `${target.name}/${scenario.name}`;
    this.#nodes = target.layout(options.nodes).nodes;
    this.#directory = makeRunDirectory(options.resultsIn, `${scenario.name}-${this.#runId}`);
    this.#history = new History(path.join(this.#directory, FILES.history));
    this.#judgement = new Judgement(checkersOf(target, scenario), this.#nodes);
    this.#timeline = new TimelineOf(this.#nodes);
    this.#history.listen((line) => this.#judgement.take(line));
    this.#history.listen((line) => this.#timeline.take(line));
  }

  async toEnd(): Promise<Run> {
    const { target, scenario, backend, rounds, seed, signal } = this.#options;
    const [startedAt, clock] = [new Date().toISOString(), performance.now()];
    let isCutShort = false;
    try {
      await this.#play();
    } catch (error) {
      isCutShort = signal.aborted;
      if (!isCutShort) await this.#explain(error);
    } finally {
      await this.#close();
    }
    if (signal.reason instanceof UncaughtError)
      this.#troubles.push(trouble('harness', signal.reason.message));
    const interrupted = isCutShort && isInterrupted(signal);
    const { tally, measurements } = this.#judgement;
    return leaveReports(this.#directory, {
      runId: this.#runId,
      scenario: { name: this.#name, says: scenario.says },
      ...(target.name !== undefined && { target: target.name }),
      translations: target.translations,
      order: { backend, rounds, seed },
      nodes: this.#nodes,
      startedAt,
      tookMs: Math.round(performance.now() - clock),
      environment: await describeEnvironment(backend === 'containers', this.#opened?.images ?? []),
      checks: this.#judgement.checks(!interrupted && this.#troubles.length === 0),
      exceptions: Object.entries(scenario.exceptions).map(([checker, reason]) => ({ checker, reason })),
      measurements,
      writes: tally.counts,
      faults: tally.faults,
      proofs: this.#secrets.redactAll(this.#proofs),
      troubles: this.#secrets.redactAll(this.#troubles),
      cleanUp: this.#cleanUp,
      interrupted,
      timeline: this.#timeline.timeline(),
    });
  }

  async #play(): Promise<void> {
    const { target, scenario, backend, nodes, seed, signal, progress } = this.#options;
    const [history, runId] = [this.#history, this.#runId];
    const { claims, exceptions } = scenario;
    const about = { runId, scenario: this.#name, backend, seed, nodes: this.#nodes, claims, exceptions };
    history.add({ type: 'run', version: 1, ...about }, 0);
    const planned = scheduleOf(this.#options);
    const opening = target.open({
      runId,
      backend,
      nodes,
      schedule: planned,
      signal,
      progress,
      died: ({ node, exitCode, said }) => {
        this.#hasDeath = true;
        progress(`${node} ended by itself`);
        history.add({ type: 'died', node, exitCode, said: this.#secrets.redact(said) });
      },
      secrets: this.#secrets,
      keepLogs: (started) => this.#keepLogs(started),
      cleanedUp: (report) => (this.#cleanUp = report),
    });
    // Only the target knows which settings are secret, and it may find out until its cluster has started.
    this.#opened = await opening.finally(() => this.#writeOrder(planned));
    const { cluster } = this.#opened;
    if (cluster.time !== undefined) history.goBy(cluster.time);
    const schedule = scheduleOf(this.#options, (spec) => cluster.supports(spec));
    this.#writeOrder(schedule);
    const lab: Lab = {
      cluster,
      history,
      time: cluster.time ?? MACHINE_TIME,
      random: seeded(seed),
      signal,
      progress,
      measured: (measurement) => this.#measured(measurement),
      proof: (what, evidence) => this.#proofs.push({ what, at: history.now(), evidence }),
    };
    const [driver, { act }] = [this.#opened.driver(lab, schedule), this.#options];
    const record = (steps: Schedule['steps']): void => this.#writeOrder({ ...schedule, steps });
    await playSchedule(lab, driver, schedule, act && (() => act(lab, driver, record)));
  }

  #writeOrder(whole: Schedule): void {
    const schedule = { ...whole, settings: this.#secrets.redactAll(whole.settings, true) };
    const { scenario, backend, nodes, rounds, durationMs, seed, strictTiming = false } = this.#options;
    const about = { scenario: scenario.name, says: scenario.says, backend, nodes, rounds, durationMs, seed };
    writeJson(this.#directory, FILES.schedule, {
      version: VERSION,
      ...about,
      strictTiming,
      schedule,
    } satisfies Order);
  }

  #measured(measurement: Measurement): void {
    const { strictTiming = false, progress } = this.#options;
    const { ms, what, from, budgetMs, round } = measurement;
    // The new state appeared before its supposed cause, so there is no time to measure.
    if (ms < 0) {
      progress(`not measured, the new state was there before its cause: ${what}`);
      const why = 'the new state was there before its cause';
      if (budgetMs !== null) this.#history.add({ type: 'unmeasured', from, what, why, budgetMs, round });
      return;
    }
    const strict = strictTiming && { isStrict: true as const };
    this.#history.add({ type: 'measured', ...measurement, ...strict, ms: Number.isFinite(ms) ? ms : null });
  }

  /** Records why the run ended before its end: either the system is to blame, or there is a trouble. */
  async #explain(error: unknown): Promise<void> {
    if (error instanceof BackendUnavailableError) throw error;
    const add = (kind: TroubleKind, what: string = messageOf(error)): void =>
      void this.#troubles.push(trouble(kind, what));
    if (error instanceof LimitExceededError) {
      const { what, limitMs, seen } = error;
      return void this.#history.add({ type: 'limit', what, limitMs, seen: this.#secrets.redactAll(seen) });
    }
    if (error instanceof ScenarioUnsupportedError) return add('unsupported', error.why);
    if (error instanceof FaultUnsupportedError)
      return add(this.#opened === null ? 'unsupported' : 'inconclusive');
    if (error instanceof NotSteadyError) return add('inconclusive');
    const hasDeath = async (): Promise<true | null> => (this.#hasDeath ? true : null);
    // The lab's error was caused by a node that had crashed, which is the node's failure.
    if (await poll(hasDeath, { everyMs: 50, budgetMs: DEATH_TOLD_MS }))
      return this.#options.progress(`given up: ${messageOf(error)}`);
    return add(error instanceof FaultError ? 'inconclusive' : 'harness');
  }

  async #keepLogs(nodes: AnyCluster['nodes']): Promise<void> {
    const keep = async (node: AnyCluster['nodes'][number]): Promise<void> =>
      writeFileSync(path.join(this.#directory, `${node.name}.log`), this.#secrets.redact(await node.logs()));
    await Promise.allSettled(nodes.map(keep));
  }

  async #close(): Promise<void> {
    const cluster = this.#opened?.cluster;
    if (cluster !== undefined) {
      this.#options.progress('cleaning up');
      await this.#keepLogs(cluster.nodes);
      this.#cleanUp = await cluster.close();
    }
    await this.#history.close();
  }
}

function messageOf(error: unknown): string {
  if (error instanceof NodeStartError) return `${error.message}\n${error.detail}`;
  if (!(error instanceof Error)) return String(error);
  return error.cause instanceof Error ? `${error.message} (${error.cause.message})` : error.message;
}
