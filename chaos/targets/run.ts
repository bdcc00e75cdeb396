/** Runs one experiment on a target, from an empty directory to the same files that a scenario leaves. */
import { createWriteStream, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { finished } from 'node:stream/promises';
import { z } from 'zod';
import { FaultError, FaultUnsupportedError } from '../kernel/fault.ts';
import type { Proven } from '../reports/stored.ts';
import { describeEnvironment } from '../runner/environment.ts';
import { leaveReports } from '../runner/leave.ts';
import { FILES, makeRunDirectory, newRunId, writeJson } from '../runner/run-directory.ts';
import { connectEngine } from '../worlds/containers/engine.ts';
import { ensureFaultsImage } from '../worlds/containers/image.ts';
import { TargetCluster } from './cluster.ts';
import { Experiment, needsDisk } from './experiment.ts';
import { BadFileError, parseText } from '../kernel/files.ts';
import type { Line } from './history.ts';
import { brokenEarly, judgeHistory } from './judges/jury.ts';
import { NotSteadyError, Play } from './play.ts';
import type { PlayModules } from './play.ts';
import { bandsOf, renderTargetReport } from './report.ts';
import { scaled } from './target.ts';
import type { Target } from './target.ts';
import type { Run } from '../reports/results.ts';
import { trouble, type Trouble } from '../reports/trouble.ts';

export interface ExperimentOptions extends Pick<PlayModules, 'tamper'> {
  readonly target: Target;
  readonly experiment: Experiment;
  /** replicas of the services that clients use; null: as the target says */
  readonly nodes: number | null;
  readonly seed: number;
  /** the name of a canary */
  readonly planted?: string | undefined;
  readonly resultsIn: string;
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
}

/** schedule.json of such a run: all that `replay` and `shrink` need besides the target. */
const ExperimentOrder = z.strictObject({
  version: z.literal(1),
  /** only a record: a run may come from a stranger, so the lab never opens this path */
  target: z.string(),
  nodes: z.int().min(1).max(20).nullable(),
  seed: z.int(),
  experiment: Experiment,
  planted: z.string().optional(),
});
type ExperimentOrder = z.infer<typeof ExperimentOrder>;

/** @throws WorldUnavailableError, ResultsUnwritableError */
export async function runExperiment(options: ExperimentOptions): Promise<Run> {
  const { experiment, nodes, seed, planted, signal, progress } = options;
  const target = scaled(options.target, nodes);
  const engine = await connectEngine();
  await ensureFaultsImage(engine, progress, signal);
  const [epoch, clock, runId] = [Date.now(), performance.now(), newRunId()];
  const now = (): number => Math.round(10 * (performance.now() - clock)) / 10;
  const directory = makeRunDirectory(options.resultsIn, runId);
  const order: ExperimentOrder = { version: 1, target: target.file, nodes, seed, experiment, planted };
  writeJson(directory, FILES.schedule, order);

  const file = createWriteStream(path.join(directory, FILES.history));
  const written = finished(file);
  written.catch(() => undefined);
  const lines: Line[] = [];
  const proofs: Proven[] = [];
  const record = (line: Line): void => {
    lines.push(line);
    file.write(`${JSON.stringify(line)}\n`);
  };
  const onDeath = (node: string, isAllowed: boolean): void =>
    record({ type: 'death', node, at: now(), ...(isAllowed && { isAllowed }) });
  const cluster = new TargetCluster(engine, target, {
    runId,
    variables: experiment.variables,
    hasDisks: experiment.steps.some(needsDisk),
    signal,
    progress,
    onDeath,
  });
  const scenario = { name: `${target.name}/${experiment.name}`, says: experiment.hypothesis };
  const names = (): readonly string[] => cluster.nodes.map(({ name }) => name);
  const modules: PlayModules = {
    cluster,
    seed,
    signal,
    epoch,
    now,
    record,
    progress,
    tamper: options.tamper,
    prove: (one) => proofs.push(one),
  };

  const troubles: Trouble[] = [];
  try {
    await cluster.open();
    record({
      type: 'experiment',
      runId,
      scenario: scenario.name,
      seed,
      nodes: names(),
      claims: experiment.claims,
    });
    await new Play(modules).play(experiment);
  } catch (error) {
    if (!signal.aborted) troubles.push(troubleOf(error));
  }
  progress('cleaning up');
  await Promise.allSettled(
    cluster.nodes.map(async (node) =>
      writeFileSync(path.join(directory, `${node.name}.log`), await node.logs()),
    ),
  );
  const cleanUp = await cluster.close();
  file.end();
  await written;

  const judgement = judgeHistory(lines);
  const isWhole = troubles.length === 0 && !signal.aborted;
  return leaveReports(directory, {
    ...judgement,
    checks: isWhole ? judgement.checks : brokenEarly(judgement.checks),
    nodes: names(),
    proofs,
    troubles,
    cleanUp,
    ended: signal.aborted ? 'interrupted' : isWhole ? 'played' : 'early',
    runId,
    scenario,
    target: target.name,
    order: { world: 'containers', rounds: 1, seed },
    startedAt: new Date(epoch).toISOString(),
    tookMs: Math.round(now()),
    environment: await describeEnvironment(true, cluster.images),
    faults: bandsOf(lines),
    report: (results, evidence) => renderTargetReport(results, evidence, lines),
  });
}

/** @throws BadFileError */
export function readExperimentOrder(directory: string): ExperimentOrder {
  const file = path.join(directory, FILES.schedule);
  const order = parseText(readFileSync(file, 'utf8'), ExperimentOrder, file);
  if (order.planted !== undefined)
    throw new BadFileError(`${file}: this run had a planted defect; repeat it with canaries --target`);
  return order;
}

function troubleOf(error: unknown): Trouble {
  if (error instanceof FaultUnsupportedError) return trouble('unsupported', error.message);
  if (error instanceof FaultError || error instanceof NotSteadyError)
    return trouble('inconclusive', error.message);
  if (error instanceof BadFileError) return trouble('harness', error.message);
  return trouble('harness', error instanceof Error ? (error.stack ?? error.message) : String(error));
}
