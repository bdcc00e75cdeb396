/**
 * Derives the shared files of a run from its local files (see ./folder.ts). They are a complete run, which the commands
 * `verify` and `replay` accept.
 */
import { existsSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { z } from 'zod';
import type { CheckerResult } from '../../core/checker.ts';
import { History } from '../../core/history/history.ts';
import type { Op } from '../../core/history/op.ts';
import { readHistory } from '../../core/history/reader.ts';
import type { Schedule } from '../../core/nemesis/schedule.ts';
import { createAbort, parseAbort } from '../../core/run/abort.ts';
import type { Abort } from '../../core/run/abort.ts';
import { HistoryEvaluator } from '../../core/run/history-evaluator.ts';
import type { Proof, Run, RunPlan, RunResults } from '../../core/run/results.ts';
import { RUN_FILES, writeJson } from '../../core/run/run-directory.ts';
import { createJobSecrets } from '../../core/run/run.ts';
import type { RunOptions } from '../../core/run/run.ts';
import { computeRunVerdict, listUnprovenReasons } from '../../core/run/verdict.ts';
import { redactVariableValues } from '../../core/util/secrets.ts';
import type { Secrets } from '../../core/util/secrets.ts';
import { withholdText } from './error-kinds.ts';
import { createSharedFolder } from './folder.ts';
import { HistoryReducer } from './history.ts';

export interface SharingOptions extends Pick<RunOptions, 'target' | 'scenario' | 'nodes'> {
  /** Receives every operation of the shared history. */
  readonly onOperation: (op: Op) => void;
}

/**
 * Writes the history, the schedule, the evidence and the results into the run's shared folder.
 *
 * The checkers of a plug-in may need values that the lab cannot vouch for. The shared run then has the verdicts of the
 * local run without any details, and has no history.
 */
export async function writeSharedRun(localRun: Run, options: SharingOptions): Promise<Run> {
  const { diagnosis: _diagnosis, ...localResults } = localRun.results;
  const directory = createSharedFolder(localRun.directory);
  // The author of a scenario or a test may have put a value of the job's environment into a description or a fault.
  const secrets = createJobSecrets(options);
  const reducer = new HistoryReducer(localResults.nodes, secrets);

  // The schedule comes first, so that the reducer knows the masked words of every fault.
  writeSharedPlan(localRun.directory, directory, reducer, secrets);

  const evaluator = new HistoryEvaluator(options.target, options.scenario, localResults.nodes);
  const sharedOps = reduceHistory(localRun.directory, reducer, options.onOperation);
  const checks = await evaluateSharedHistory(sharedOps, directory, evaluator, localRun.results);

  const proofs = localRun.proofs.map((proof) => reduceProof(proof, reducer));
  const aborts = localResults.aborts.map((message) => reduceAbort(message, reducer));
  const findings = {
    checks,
    proofs,
    aborts,
    leftovers: localResults.cleanUp.leftovers,
    faultCount: evaluator.tally.faultCount,
    interrupted: localResults.interrupted,
  };
  // The evaluator lacks the later chapters if a plug-in has refused the shared history.
  const chapters = localResults.chapters?.map((chapter) => ({
    ...chapter,
    says: reducer.reduceDescription(chapter.says),
  }));
  const results: RunResults = {
    ...localResults,
    says: reducer.reduceDescription(localResults.says),
    reasons: computeRunVerdict(findings).reasons,
    unproven: listUnprovenReasons(findings)[0] ?? null,
    ...(chapters === undefined ? {} : { chapters }),
    checks,
    aborts: aborts.map(({ message }) => message),
  };
  writeJson(directory, RUN_FILES.results, results);
  writeJson(directory, RUN_FILES.evidence, { version: results.version, proofs });
  return { results, proofs, directory };
}

async function* reduceHistory(
  localDirectory: string,
  reducer: HistoryReducer,
  onOperation: SharingOptions['onOperation'],
): AsyncGenerator<Op> {
  for await (const op of readHistory(path.join(localDirectory, RUN_FILES.history))) {
    const sharedOp = reducer.reduce(op);
    onOperation(sharedOp);
    yield sharedOp;
  }
}

/** Writes the shared history, and returns the checks that follow from it. Their verdicts are those of the local run. */
async function evaluateSharedHistory(
  sharedOps: AsyncIterable<Op>,
  sharedDirectory: string,
  evaluator: HistoryEvaluator,
  results: RunResults,
): Promise<readonly CheckerResult[]> {
  const sharedFile = path.join(sharedDirectory, RUN_FILES.history);
  const sharedHistory = new History(sharedFile);
  try {
    for await (const op of sharedOps) {
      // The evaluator comes first, so that it validates the operation as `verify` will.
      evaluator.add(op);
      sharedHistory.add(op, op.time);
    }

    const isRunComplete = !results.interrupted && results.aborts.length === 0;
    const checks = evaluator.evaluate(isRunComplete);
    if (formatVerdicts(checks) === formatVerdicts(results.checks)) return checks;
  } catch {
    // A plug-in's schema or checker has refused a placeholder, which is handled like a different verdict.
  } finally {
    await sharedHistory.close();
  }

  rmSync(sharedFile);
  return results.checks.map(({ checker, claim, verdict, detail }) => ({
    checker,
    claim,
    verdict,
    detail: withholdText(detail),
    violations: [],
    numbers: {},
  }));
}

function formatVerdicts(checks: RunResults['checks']): string {
  return checks.map(({ checker, verdict }) => `${checker} ${verdict}`).join();
}

function writeSharedPlan(
  localDirectory: string,
  sharedDirectory: string,
  reducer: HistoryReducer,
  secrets: Secrets,
): void {
  // A scenario that does not fit its cluster has no schedule.
  const file = path.join(localDirectory, RUN_FILES.schedule);
  if (!existsSync(file)) return;

  // The schema of a replay would refuse a test with more steps than a scenario may have.
  const plan = JSON.parse(readFileSync(file, 'utf8')) as RunPlan;
  const schedule = reduceSchedule(plan.schedule, reducer, secrets);
  writeJson(sharedDirectory, RUN_FILES.schedule, {
    ...plan,
    says: reducer.reduceDescription(plan.says),
    schedule,
  });
}

function reduceSchedule(schedule: Schedule, reducer: HistoryReducer, secrets: Secrets): Schedule {
  const steps = schedule.steps.map((step) =>
    step.do === 'fault'
      ? { ...step, spec: reducer.reduceSpec(step.spec) }
      : { ...step, fields: secrets.redactJson(step.fields) },
  );
  const chapters = schedule.chapters?.map((chapter) => ({
    ...chapter,
    says: reducer.reduceDescription(chapter.says),
    settings: reduceSettings(chapter.settings, secrets),
  }));
  return { ...schedule, steps, chapters, settings: reduceSettings(schedule.settings, secrets) };
}

/** The local schedule lacks only the values that the lab can recognise in a text, unlike the numbers in a JSON text. */
function reduceSettings(settings: Schedule['settings'], secrets: Secrets): Schedule['settings'] {
  const variables = z.record(z.string(), z.string()).safeParse(settings['variables']).data;
  if (variables === undefined) return settings;
  return { ...settings, variables: redactVariableValues(variables, secrets) };
}

/** A check that holds states what the lab has expected. One that fails may quote what it has found instead. */
function reduceProof({ what, at, evidence }: Proof, reducer: HistoryReducer): Proof {
  const { ok, dropped, droppedBytes } = evidence;
  const checks = evidence.checks.map(({ claim, holds }) => ({
    claim: holds ? reducer.reduceDescription(claim) : withholdText(claim),
    holds,
  }));
  return { what: reducer.reduceDescription(what), at, evidence: { ok, checks, dropped, droppedBytes } };
}

/** A scenario is unsupported because of the machine or the target file. Other aborts may quote the system. */
function reduceAbort(message: string, reducer: HistoryReducer): Abort {
  const { kind } = parseAbort(message);
  if (kind === 'unsupported') return { kind, message: reducer.reduceDescription(message) };
  return createAbort(kind, `the run ended early: ${withholdText(message)}`);
}
