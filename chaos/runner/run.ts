/**
 * Runs one scenario: start the cluster, play, judge, report, and clean up in any case, also after an interruption. The
 * cluster is closed before the verdict, so that anything left behind counts.
 */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { NodeStartError, BackendUnavailableError } from '../kernel/cluster.ts';
import { poll } from '../kernel/poll.ts';
import type { CloseReport, LabBackend, Preparation } from '../kernel/cluster.ts';
import { openLabCluster } from '../faults/cluster.ts';
import type { LabCluster } from '../faults/cluster.ts';
import { FaultError } from '../kernel/fault.ts';
import { preparationFor } from '../faults/registry.ts';
import { limits } from '../checkers/limits.ts';
import { staysUp } from '../checkers/stays-up.ts';
import { History } from '../history/history.ts';
import { watchLag } from '../history/lag.ts';
import { Tally } from '../history/tally.ts';
import { Jury } from '../checkers/checker.ts';
import { english, say } from '../kernel/messages/message.ts';
import { onStage } from '../lattice/on-stage.ts';
import { playSchedule } from '../nemesis/play.ts';
import { LimitExceededError, ScenarioUnsupportedError } from '../nemesis/stage.ts';
import type { Measurement, Stage } from '../nemesis/stage.ts';
import type { Scenario } from '../scenarios/scenario.ts';
import { renderReport } from '../reports/html/run-report.ts';
import { VERSION, type Run } from '../reports/results.ts';
import type { Order } from '../reports/results.ts';
import type { Proven } from '../reports/stored.ts';
import { TimelineOf } from '../reports/timeline-of.ts';
import type { Schedule } from '../nemesis/schedule.ts';
import { NODE_IMAGE } from '../backends/containers/image.ts';
import { describeEnvironment } from './environment.ts';
import { leaveReports } from './leave.ts';
import type { Ending } from './leave.ts';
import { FILES, makeRunDirectory, newRunId, writeJson } from './run-directory.ts';
import { trouble, type Trouble } from '../reports/trouble.ts';

export interface RunOptions {
  readonly scenario: Scenario;
  readonly backend: LabBackend;
  readonly nodes: number;
  readonly rounds: number;
  /** how long faults are injected; null: as long as the scenario needs */
  readonly durationMs: number | null;
  readonly seed: number;
  /** usually ./chaos-results */
  readonly resultsIn: string;
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
  /** replaces the schedule that the seed would generate; default null */
  readonly schedule?: Schedule | null;
  /** the program that nodes run instead of the real one; processes only */
  readonly program?: Program;
  /** real nodes must meet every budget exactly, as simulated ones always do */
  readonly strictTiming?: boolean;
}

interface Program {
  readonly main: string;
  readonly env: Readonly<Record<string, string>>;
}

/** A real node fails beyond this multiple of a budget. Sound ones took up to 1.5 times beside a busy core. */
const TOLERANCE = 3;

/** The engine may report the end of a container later than the node's first failed answer. */
const DEATH_TOLD_MS = 2_000;

export async function run(options: RunOptions): Promise<Run> {
  const startedAt = new Date();
  const clock = performance.now();
  const runId = newRunId();
  const directory = makeRunDirectory(options.resultsIn, runId);
  const { source } = options.scenario;
  if (source !== undefined) writeFileSync(path.join(directory, FILES.scenario), source);
  const history = new History(path.join(directory, FILES.history));
  const ending = await playAndClose(options, runId, directory, history);
  const firstImage = ending.schedule === null ? undefined : preparationOf(options).firstImage;
  const images = firstImage === undefined ? [NODE_IMAGE] : [NODE_IMAGE, firstImage];
  return leaveReports(directory, {
    ...ending,
    runId,
    scenario: options.scenario,
    order: orderOf(options, ending.schedule),
    startedAt: startedAt.toISOString(),
    tookMs: Math.round(performance.now() - clock),
    environment: await describeEnvironment(options.backend === 'containers', images),
    faults: ending.timeline.bands,
    report: (results, evidence) => renderReport({ results, evidence, timeline: ending.timeline }),
  });
}

/** Prepares for every fault that the schedule may contain. The backend reports later which ones it does not support. */
function preparationOf({ scenario, schedule, nodes, seed, rounds, durationMs }: RunOptions): Preparation {
  const names = Array.from({ length: nodes }, (_, i) => `node${i + 1}`);
  const planned =
    schedule ?? scenario.schedule({ nodes: names, seed, rounds, durationMs, supports: () => null });
  return preparationFor(planned.steps.flatMap((step) => (step.do === 'fault' ? [step.spec] : [])));
}

/** Everything a run produced, before it is judged. */
async function playAndClose(
  options: RunOptions,
  runId: string,
  directory: string,
  history: History,
): Promise<Ending> {
  const measurements: Measurement[] = [];
  const proofs: Proven[] = [];
  const tally = new Tally();
  history.listen((line) => tally.take(line));
  let jury: Jury | null = null;
  let timeline: TimelineOf | null = null;
  const troubles: Trouble[] = [];
  let nodes: readonly string[] = [];
  let cleanUp: CloseReport = { leftovers: [], removed: 0 };
  let cluster: LabCluster | null = null;
  let schedule: Schedule | null = null;
  let ended: Ending['ended'] = 'early';
  let deaths = 0;
  const hasDied = async (): Promise<boolean> =>
    (await poll(async () => (deaths > 0 ? true : null), { everyMs: 50, budgetMs: DEATH_TOLD_MS })) !== null;
  try {
    const { backend, nodes: count, seed, progress, signal, program } = options;
    cluster = await openLabCluster(backend, {
      seed,
      nodes: count,
      progress,
      signal,
      runId,
      prepare: preparationOf(options),
      ...program,
      died: ({ node, exitCode, said }) => {
        deaths += 1;
        progress(`${node} ended by itself`);
        history.add({ type: 'died', node, exitCode, said });
      },
      cleanedUp: (report) => (cleanUp = report),
    });
    if (cluster.time !== undefined) history.goBy(cluster.time);
    nodes = cluster.nodes.map(({ name }) => name);
    const judges = new Jury([...options.scenario.checkers, limits, staysUp], nodes);
    jury = judges;
    history.listen((line) => judges.take(line));
    const drawn = new TimelineOf(nodes);
    timeline = drawn;
    history.listen((line) => drawn.take(line));
    history.add({
      type: 'run',
      version: 1,
      runId,
      scenario: options.scenario.name,
      backend: options.backend,
      seed: options.seed,
      nodes,
    });
    schedule = scheduleOf(cluster, options);
    writeJson(directory, FILES.schedule, orderOf(options, schedule));
    await play(cluster, options, history, schedule, {
      measured: (measurement) => {
        const { ms, what, from, budgetMs, round } = measurement;
        // The new state appeared before its supposed cause, so there is no time to measure.
        if (ms < 0) {
          options.progress(`not measured, the new state was there before its cause: ${english(what)}`);
          if (budgetMs !== null)
            history.add({
              type: 'unmeasured',
              from,
              what,
              why: say('measured.too-early'),
              budgetMs,
              round,
            });
          return;
        }
        measurements.push(measurement);
        const tolerance = options.strictTiming || backend === 'simulated' ? 1 : TOLERANCE;
        history.add({ type: 'measured', ...measurement, tolerance, ms: Number.isFinite(ms) ? ms : null });
      },
      proof: (what, evidence) => proofs.push({ what, at: history.now(), evidence }),
    });
    ended = 'played';
  } catch (error) {
    if (options.signal.aborted) ended = 'interrupted';
    else if (error instanceof LimitExceededError) {
      const { what, limitMs, seen } = error;
      history.add({ type: 'limit', what, limitMs, seen });
      ended = 'played';
    } else if (error instanceof ScenarioUnsupportedError) troubles.push(trouble('unsupported', error.why));
    else if (error instanceof BackendUnavailableError) throw error;
    else if (await hasDied()) {
      // The lab's error was caused by a node that had crashed, which is the node's failure.
      options.progress(`given up: ${messageOf(error)}`);
      ended = 'played';
    } else troubles.push(trouble(error instanceof FaultError ? 'inconclusive' : 'harness', messageOf(error)));
  } finally {
    if (cluster !== null) {
      options.progress('cleaning up');
      for (const node of cluster.nodes)
        writeFileSync(path.join(directory, `${node.name}.log`), await node.logs());
      cleanUp = await cluster.close();
    }
    await history.close();
  }
  // An incomplete history says nothing about the nodes, so the checkers do not judge it.
  const checks = ended === 'played' && jury !== null ? jury.verdicts() : [];
  return {
    nodes,
    schedule,
    measurements,
    proofs,
    troubles,
    cleanUp,
    ended,
    checks,
    writes: tally.counts,
    strikes: tally.strikes,
    timeline: (timeline ?? new TimelineOf(nodes)).timeline(),
  };
}

function orderOf(options: RunOptions, schedule: Schedule | null): Order {
  const { scenario, backend, nodes, rounds, durationMs, seed } = options;
  return { version: VERSION, scenario: scenario.name, backend, nodes, rounds, durationMs, seed, schedule };
}

/** The complete schedule, before anything happens. */
function scheduleOf(
  cluster: LabCluster,
  { scenario, seed, rounds, durationMs, schedule = null }: RunOptions,
): Schedule {
  const nodes = cluster.nodes.map(({ name }) => name);
  const supports = cluster.supports.bind(cluster);
  return schedule ?? scenario.schedule({ nodes, seed, rounds, durationMs, supports });
}

async function play(
  cluster: LabCluster,
  { seed, signal, progress }: RunOptions,
  history: History,
  schedule: Schedule,
  notes: Pick<Stage, 'measured' | 'proof'>,
): Promise<void> {
  // Virtual time is never late.
  const endLag = cluster.time === undefined ? watchLag(history) : () => {};
  try {
    const options = { ...notes, seed, signal, progress };
    await onStage(cluster, history, options, (stage) => playSchedule(stage, schedule));
  } finally {
    endLag();
  }
}

function messageOf(error: unknown): string {
  if (error instanceof NodeStartError) return `${error.message}\n${error.detail}`;
  if (!(error instanceof Error)) return String(error);
  return error.cause instanceof Error ? `${error.message} (${error.cause.message})` : error.message;
}
