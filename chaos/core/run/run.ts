/**
 * Runs one scenario on one target: start the cluster, play, judge, and clean up in any case, also after an
 * interruption. The cluster is closed before the verdict, so that anything left behind counts.
 */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { History } from '../history/history.ts';
import { BackendUnavailableError, NodeStartError } from '../cluster.ts';
import type { CloseReport, Cluster, LabBackend, Preparation } from '../cluster.ts';
import { createInjector } from '../fault-kind.ts';
import { FaultError, FaultUnsupportedError } from '../fault.ts';
import { isInterrupted, UncaughtError } from '../util/interrupt.ts';
import { poll } from '../util/poll.ts';
import { Secrets } from '../util/secrets.ts';
import { seeded } from '../util/seeded.ts';
import { MACHINE_TIME } from '../util/time.ts';
import { runClients } from '../workload.ts';
import type { WorkloadClients } from '../workload.ts';
import { Nemesis } from '../nemesis/nemesis.ts';
import { play, playChapters } from '../nemesis/play.ts';
import { specsOf } from '../nemesis/schedule.ts';
import type { Schedule } from '../nemesis/schedule.ts';
import { LimitExceededError, NotSteadyError, ScenarioUnsupportedError } from '../lab.ts';
import type { RunContext, Measurement } from '../lab.ts';
import { VERSION } from './results.ts';
import type { EvidenceFile, RunPlan, Proof, Results, Run } from './results.ts';
import { abortOf } from './abort.ts';
import type { Abort, AbortKind } from './abort.ts';
import type { Scenario, ScheduleOptions } from '../scenario/scenario.ts';
import { Diagnosing } from './diagnosis.ts';
import { Judgement } from './judgement.ts';
import { unprovenOf, verdictOf } from './verdict.ts';
import { FILES, makeRunDirectory, newRunId, writeJson } from './run-directory.ts';
import type { OpenedTarget, Target } from '../target.ts';
import type { Op } from '../history/op.ts';
import { LAB_EVENTS } from '../history/events.ts';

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
  /** gets every line of the history */
  readonly listener?: (op: Op) => void;
  /** What the cluster must be ready for besides the scenario's steps, usually the faults that `act` may inject. */
  readonly preparation?: Preparation;
  /** Runs in place of the scenario's steps. Faults that it leaves in force are healed. */
  readonly act?: (nemesis: Nemesis, clients: readonly WorkloadClients[]) => Promise<void>;
}

/** The engine may report the end of a container later than the node's first failed answer. */
const DEATH_TOLD_MS = 2_000;

/** Writes all files of the run but its reports. @throws BackendUnavailableError, ResultsUnwritableError */
export function run(options: RunOptions): Promise<Run> {
  return new Running(options).toEnd();
}

/** The schedule of a run. @param supports default: every fault. @throws ScenarioUnsupportedError */
export function scheduleOf(
  options: Pick<RunOptions, 'target' | 'scenario' | 'nodes' | 'seed' | 'rounds' | 'durationMs'>,
  findUnsupportedReason: ScheduleOptions['findUnsupportedReason'] = () => null,
): Schedule {
  const { target, scenario, nodes, seed, rounds, durationMs } = options;
  return scenario.schedule({
    layout: target.createLayout(nodes),
    seed,
    rounds,
    durationMs,
    findUnsupportedReason,
  });
}

/** Whether it ran on containers, and their engine did not answer in the end. */
export function hasLostEngine({ backend, environment }: Pick<Results, 'backend' | 'environment'>): boolean {
  return backend === 'containers' && environment.engine === null;
}

class Running {
  readonly #options: RunOptions;
  readonly #runId = newRunId();
  readonly #nodes: readonly string[];
  readonly #directory: string;
  readonly #history: History;
  readonly #judgement: Judgement;
  readonly #diagnosing = new Diagnosing();
  /** redacted, by node */
  readonly #logs = new Map<string, string>();
  readonly #secrets: Secrets;
  readonly #proofs: Proof[] = [];
  readonly #aborts: Abort[] = [];
  #opened: OpenedTarget | null = null;
  #cleanUp: CloseReport = { leftovers: [], removed: 0 };
  #hasDeath = false;

  constructor(options: RunOptions) {
    const { target, scenario } = options;
    this.#options = { ...options, progress: (line) => options.progress(this.#secrets.redact(line)) };
    const { nodes, services, ports } = target.createLayout(options.nodes);
    this.#nodes = nodes;
    this.#secrets = new Secrets([target.name, scenario.name, ...nodes, ...services.keys(), ...ports]);
    this.#directory = makeRunDirectory(options.resultsIn, `${scenario.name}-${this.#runId}`);
    this.#history = new History(path.join(this.#directory, FILES.history));
    this.#judgement = new Judgement(target, scenario, this.#nodes);
    this.#history.listen((op) => this.#judgement.add(op));
    this.#history.listen((op) => this.#diagnosing.add(op));
    if (options.listener !== undefined) this.#history.listen(options.listener);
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
    if (signal.reason instanceof UncaughtError) this.#aborts.push(abortOf('harness', signal.reason.message));
    const interrupted = isCutShort && isInterrupted(signal);
    const environment = await target.describeEnvironment(backend, this.#opened?.images);
    // Then the nodes were out of reach, so a timeout or an error says nothing about them.
    const isCutOff = hasLostEngine({ backend, environment });
    if (isCutOff) this.#aborts.splice(0, Infinity, abortOf('harness', 'the container engine went away'));
    const { tally, measurements, chapters } = this.#judgement;
    const [proofs, aborts] = [this.#secrets.redactAll(this.#proofs), this.#secrets.redactAll(this.#aborts)];
    const checks = isCutOff ? [] : this.#judgement.checks(!interrupted && aborts.length === 0);
    const findings = { checks, proofs, aborts, ...this.#cleanUp, faults: tally.faults, interrupted };
    const results: Results = {
      version: VERSION,
      runId: this.#runId,
      scenario: scenario.name,
      target: target.name,
      says: scenario.says,
      backend,
      nodes: this.#nodes,
      rounds,
      seed,
      startedAt,
      tookMs: Math.round(performance.now() - clock),
      ...verdictOf(findings),
      unproven: unprovenOf(findings)[0] ?? null,
      ...(chapters.length > 0 && { chapters }),
      calls: tally.counts,
      // JSON has no Infinity, so "never" is stored as null.
      measurements: measurements.map((one) => ({ ...one, ms: Number.isFinite(one.ms) ? one.ms : null })),
      checks,
      exceptions: Object.entries(scenario.exceptions).map(([checker, reason]) => ({ checker, reason })),
      ...(target.omitsDiagnosis !== true &&
        this.#opened !== null && {
          diagnosis: this.#diagnosing.end(this.#logs, this.#opened.cluster.dependencies, (ms) =>
            this.#history.fromEpochMs(ms),
          ),
        }),
      aborts: aborts.map(({ said }) => said),
      interrupted,
      cleanUp: this.#cleanUp,
      environment,
    };
    writeJson(this.#directory, FILES.results, results);
    writeJson(this.#directory, FILES.evidence, { version: VERSION, proofs } satisfies EvidenceFile);
    return { results, proofs, directory: this.#directory };
  }

  async #play(): Promise<void> {
    const { target, scenario, backend, nodes, seed, signal, progress } = this.#options;
    const [history, runId] = [this.#history, this.#runId];
    const { claims, exceptions } = scenario;
    const about = { runId, scenario: scenario.name, backend, seed, nodes: this.#nodes, claims, exceptions };
    history.add(LAB_EVENTS.run.op({ version: 2, ...about }), 0);
    const planned = scheduleOf(this.#options);
    const { preparation = { faults: [] } } = this.#options;
    const opening = target.open({
      runId,
      backend,
      nodes,
      schedule: planned,
      preparation: { ...preparation, faults: [...specsOf(planned), ...preparation.faults] },
      signal,
      progress,
      onDeath: ({ node, ...death }) => {
        this.#hasDeath ||= death.isExcused !== true;
        progress(`${node} ended by itself`);
        history.add(LAB_EVENTS.died.op({ ...death, said: this.#secrets.redact(death.said) }, node));
      },
      secrets: this.#secrets,
      keepLogs: (started) => this.#keepLogs(started),
      onCleanUp: (report) => (this.#cleanUp = report),
    });
    // Only the target knows which settings are secret, and it may find out until its cluster has started.
    this.#opened = await opening.finally(() => this.#writeRunPlan(planned));
    const { cluster } = this.#opened;
    if (cluster.time !== undefined) history.useClock(cluster.time);
    const faults = createInjector(target.faults, cluster);
    const schedule = scheduleOf(this.#options, faults.findUnsupportedReason);
    this.#writeRunPlan(schedule);
    const lab: RunContext = {
      cluster,
      faults,
      history,
      time: cluster.time ?? MACHINE_TIME,
      random: seeded(seed),
      signal,
      secrets: this.#secrets,
      progress,
      recordMeasurement: (measurement) => this.#measured(measurement),
      recordProof: (what, evidence) => this.#proofs.push({ what, at: history.now(), evidence }),
    };
    const { act } = this.#options;
    const clients = target.workloads.flatMap((workload) => workload.open(lab, schedule) ?? []);
    const played = (steps: Schedule['steps']): void => this.#writeRunPlan({ ...schedule, steps });
    const nemesis = new Nemesis(lab, clients, act && { onStepsRun: played });
    try {
      const hasChapters = schedule.chapters !== undefined;
      if (!hasChapters) nemesis.require(schedule.steps);
      const [whyUnsupported] = preparation.faults.flatMap((spec) => faults.findUnsupportedReason(spec) ?? []);
      if (whyUnsupported !== undefined) throw new ScenarioUnsupportedError(whyUnsupported);

      await runClients(lab, clients, async () => {
        if (act !== undefined) played([]);
        try {
          if (hasChapters) await playChapters(nemesis, clients, schedule);
          else await (act?.(nemesis, clients) ?? play(nemesis, schedule.steps));
        } finally {
          await nemesis.end();
        }
      });
    } finally {
      for (const one of clients.toReversed()) await one.close?.();
    }
  }

  #writeRunPlan(whole: Schedule): void {
    const redacted = <T extends Pick<Schedule, 'settings'>>(part: T): T => ({
      ...part,
      settings: this.#secrets.redactAll(part.settings, true),
    });
    const schedule = { ...redacted(whole), chapters: whole.chapters?.map(redacted) };
    const { scenario, backend, nodes, rounds, durationMs, seed, strictTiming = false } = this.#options;
    const about = { scenario: scenario.name, says: scenario.says, backend, nodes, rounds, durationMs, seed };
    writeJson(this.#directory, FILES.schedule, {
      version: VERSION,
      ...about,
      strictTiming,
      schedule,
    } satisfies RunPlan);
  }

  #measured(measurement: Measurement): void {
    const { strictTiming = false, progress } = this.#options;
    const { ms, what, from, budgetMs, round } = measurement;
    // The new state appeared before its supposed cause, so there is no time to measure.
    if (ms < 0) {
      progress(`not measured, the new state was there before its cause: ${what}`);
      const why = 'the new state was there before its cause';
      if (budgetMs !== null)
        this.#history.add(LAB_EVENTS.unmeasured.op({ from, what, why, budgetMs, round }));
      return;
    }
    const strict = strictTiming && { isStrict: true as const };
    this.#history.add(
      LAB_EVENTS.measured.op({ ...measurement, ...strict, ms: Number.isFinite(ms) ? ms : null }),
    );
  }

  /** Records why the run ended before its end: the system is to blame, or the lab had to abort. */
  async #explain(error: unknown): Promise<void> {
    if (error instanceof BackendUnavailableError) throw error;
    const add = (kind: AbortKind, what: string = messageOf(error)): void =>
      void this.#aborts.push(abortOf(kind, what));
    if (error instanceof LimitExceededError) {
      const { what, limitMs, seen } = error;
      return void this.#history.add(
        LAB_EVENTS.limit.op({ what, limitMs, seen: this.#secrets.redactAll(seen) }),
      );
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

  async #keepLogs(nodes: Cluster['nodes']): Promise<void> {
    for (const { name } of nodes) this.#logs.set(name, '');
    const keep = async (node: Cluster['nodes'][number]): Promise<void> => {
      const log = this.#secrets.redact(await node.logs());
      this.#logs.set(node.name, log);
      writeFileSync(path.join(this.#directory, `${node.name}.log`), log);
    };
    await Promise.allSettled(nodes.map(keep));
  }

  async #close(): Promise<void> {
    const cluster = this.#opened?.cluster;
    if (cluster !== undefined) {
      this.#options.progress('cleaning up');
      await this.#keepLogs(cluster.nodes);
      this.#opened?.release?.();
      if (this.#opened?.release === undefined) this.#cleanUp = await cluster.close();
    }
    await this.#history.close();
  }
}

function messageOf(error: unknown): string {
  if (error instanceof NodeStartError) return `${error.message}\n${error.detail}`;
  if (!(error instanceof Error)) return String(error);
  return error.cause instanceof Error ? `${error.message} (${error.cause.message})` : error.message;
}
