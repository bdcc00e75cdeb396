/** Runs one experiment on a target, from an empty directory to the same files that a scenario leaves. */
import { createWriteStream, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { finished } from 'node:stream/promises';
import { z } from 'zod';
import { FaultError, FaultUnsupportedError } from '../kernel/fault.ts';
import { isInterrupted, UncaughtError } from '../kernel/interrupt.ts';
import type { Proven } from '../reports/stored.ts';
import { describeEnvironment } from '../runner/environment.ts';
import { leaveReports } from '../runner/leave.ts';
import { FILES, makeRunDirectory, newRunId, writeJson } from '../runner/run-directory.ts';
import { connectEngine } from '../backends/containers/engine.ts';
import { ensureFaultsImage } from '../backends/containers/image.ts';
import { TargetCluster } from './cluster.ts';
import { Experiment, needsDisk } from './experiment.ts';
import { BadFileError, parseText } from '../kernel/files.ts';
import type { Line } from './history.ts';
import { brokenEarly, judgeHistory } from './judges/jury.ts';
import { NotSteadyError, Play } from './play.ts';
import type { PlayModules } from './play.ts';
import { mapValues } from './project.ts';
import { bandsOf, renderTargetReport } from './report.ts';
import { REDACTED, Secrets } from './secrets.ts';
import { scaled } from './target.ts';
import type { Target } from './target.ts';
import type { Variables } from './template.ts';
import type { Run } from '../reports/results.ts';
import { trouble, type Trouble } from '../reports/trouble.ts';

export interface ExperimentOptions extends Pick<PlayModules, 'tamper' | 'stableMs'> {
  readonly target: Target;
  readonly experiment: Experiment;
  /** replicas of the services that clients use; null: as the target says */
  readonly nodes: number | null;
  readonly seed: number;
  /** the name of a mutant */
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

/** @throws BackendUnavailableError, ResultsUnwritableError */
export async function runExperiment(options: ExperimentOptions): Promise<Run> {
  const { experiment, nodes, seed, planted, signal } = options;
  const secrets = new Secrets();
  const progress = (line: string): void => options.progress(secrets.redact(line));
  const variables = variablesOf(options);
  const target = scaled(options.target, nodes);
  secrets.learn([target, variables], variables);
  const engine = await connectEngine();
  await ensureFaultsImage(engine, progress, signal);
  const [epoch, clock, runId] = [Date.now(), performance.now(), newRunId()];
  const now = (): number => Math.round(10 * (performance.now() - clock)) / 10;
  const directory = makeRunDirectory(options.resultsIn, runId);
  const writeOrder = (): void => {
    const shown = { ...experiment, variables: secrets.redactVariables(variables) };
    const order: ExperimentOrder = {
      version: 1,
      target: target.file,
      nodes,
      seed,
      experiment: shown,
      planted,
    };
    writeJson(directory, FILES.schedule, order);
  };
  writeOrder();

  const file = createWriteStream(path.join(directory, FILES.history));
  const written = finished(file);
  written.catch(() => undefined);
  const lines: Line[] = [];
  const proofs: Proven[] = [];
  const record = (seen: Line): void => {
    const line = secrets.redactLine(seen);
    lines.push(line);
    file.write(`${JSON.stringify(line)}\n`);
  };
  const onDeath = (node: string, isAllowed: boolean): void =>
    record({ type: 'death', node, at: now(), ...(isAllowed && { isAllowed }) });
  const cluster = new TargetCluster(engine, target, {
    runId,
    variables,
    hasDisks: experiment.steps.some(needsDisk),
    signal,
    progress,
    onDeath,
    onProject: ({ services }) => {
      secrets.learn(services);
      // The project may use a variable with a harmless name as a password.
      writeOrder();
    },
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
    stableMs: options.stableMs,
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
    if (!signal.aborted) troubles.push(troubleOf(error, secrets));
  }
  progress('cleaning up');
  await Promise.allSettled(
    cluster.nodes.map(async (node) =>
      writeFileSync(path.join(directory, `${node.name}.log`), secrets.redact(await node.logs())),
    ),
  );
  const cleanUp = await cluster.close();
  file.end();
  await written;

  if (signal.reason instanceof UncaughtError)
    troubles.push(trouble('harness', secrets.redact(signal.reason.message)));
  const judgement = judgeHistory(lines);
  const isWhole = troubles.length === 0 && !signal.aborted;
  return leaveReports(directory, {
    ...judgement,
    checks: isWhole ? judgement.checks : brokenEarly(judgement.checks),
    nodes: names(),
    proofs,
    troubles,
    cleanUp,
    interrupted: isInterrupted(signal),
    runId,
    scenario,
    target: target.name,
    order: { backend: 'containers', rounds: 1, seed },
    startedAt: new Date(epoch).toISOString(),
    tookMs: Math.round(now()),
    environment: await describeEnvironment(true, cluster.images),
    timeline: { from: 0, to: 1, lanes: [], marks: [], writes: [], bands: bandsOf(lines) },
    report: (results, evidence) => renderTargetReport(results, evidence, lines),
  });
}

/** @throws BadFileError */
export function readExperimentOrder(directory: string): ExperimentOrder {
  const file = path.join(directory, FILES.schedule);
  const order = parseText(readFileSync(file, 'utf8'), ExperimentOrder, file);
  if (order.planted !== undefined)
    throw new BadFileError(`${file}: this run had a planted defect; repeat it with mutants --target`);
  return order;
}

/** The schedule of an earlier run lacks the variables with secrets, so a replay takes those from the target. */
function variablesOf({ experiment, target, progress }: ExperimentOptions): Variables {
  return mapValues(experiment.variables, (value, name) => {
    if (value !== REDACTED) return value;
    progress(`the variable ${name} was redacted; using its value from the target`);
    return target.variables[name] ?? '';
  });
}

function troubleOf(error: unknown, secrets: Secrets): Trouble {
  const of = (kind: Trouble['kind'], text: string): Trouble => trouble(kind, secrets.redact(text));
  if (error instanceof FaultUnsupportedError) return of('unsupported', error.message);
  if (error instanceof FaultError || error instanceof NotSteadyError)
    return of('inconclusive', error.message);
  if (error instanceof BadFileError) return of('harness', error.message);
  return of('harness', error instanceof Error ? (error.stack ?? error.message) : String(error));
}
