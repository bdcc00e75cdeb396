/**
 * Judges a finished run again from its files alone: every checker reads the history once more, and the verdict is
 * worked out anew. Every difference from the recorded results is reported.
 */
import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { CheckerResult } from '../core/checker.ts';
import { readHistory } from '../core/history/read.ts';
import type { Properties } from '../core/history/properties.ts';
import { Name } from '../core/util/files.ts';
import { scenariosIn } from '../core/run/results.ts';
import type { Results } from '../core/run/results.ts';
import { judging } from '../workloads/custom/index.ts';
import { ANY_TARGET } from '../compose/schema.ts';
import { FILES, readEvidence, readResults, RunUnreadableError } from '../core/run/run-directory.ts';
import { Judgement as HistoryJudgement } from '../core/run/judgement.ts';
import type { TargetSchema } from '../core/scenario/target-schema.ts';
import type { Target } from '../core/target.ts';
import { unprovenOf, verdictOf } from '../core/run/verdict.ts';
import { differencesOfSteps, isSame, shippedAs } from './shipped.ts';
import { readAbort } from '../core/run/abort.ts';
import { HistoryUnreadableError } from '../core/history/op.ts';
import type { InferOp } from '../core/history/op.ts';
import { LAB_EVENTS, FAULT_EVENT } from '../core/history/events.ts';

export interface Judgement {
  /** as recorded */
  readonly results: Results;
  readonly checks: readonly CheckerResult[];
  /** empty: everything matches the recorded results */
  readonly differences: readonly string[];
}

/**
 * @param known the verifier's own copy of a target. It applies only if the run has its name. Any other run gets the
 *   checkers that every target file has
 * @throws RunUnreadableError
 */
export async function judgeAgain(directory: string, known: Target | null): Promise<Judgement> {
  const results = readResults(directory);
  const { proofs } = readEvidence(directory);
  const { interrupted, cleanUp } = results;
  const file = path.join(directory, FILES.history);
  const target = known?.name === results.target ? known : null;
  const shipped = shippedAs(results, target);
  const again = await readAgain(file, results, target ?? ANY_TARGET).catch((error: unknown) => {
    if (error instanceof HistoryUnreadableError)
      throw new RunUnreadableError(`${FILES.history}: ${error.message}`);
    throw error;
  });
  const { checks, faults } = again;
  const aborts = results.aborts.map(readAbort);
  const isUnsupported = aborts.some(({ kind }) => kind === 'unsupported');
  const { verdict, reasons } = verdictOf({
    checks,
    proofs,
    aborts,
    leftovers: cleanUp.leftovers,
    faults,
    interrupted,
  });
  return {
    results,
    checks,
    differences: [
      ...differencesOfHistory(again, results),
      ...differencesOfName(results),
      ...(target === null || shipped === undefined
        ? []
        : differencesOfSteps(directory, { ...results, verdict }, again, {
            target,
            scenario: shipped,
          })),
      ...differencesOfProperties(propertiesOf(again.begun[0]), results, shipped),
      ...(isUnsupported && !again.mayBeUnsupported
        ? ['it says unsupported, but its history was played']
        : []),
      ...(isUnsupported && proofs.length > 0 ? ['it says unsupported, but has proofs of faults'] : []),
      ...differencesOfBackend(results),
      ...differencesOfChecks(results.checks, checks),
      ...(verdict === results.verdict ? [] : [`the verdict is ${verdict}, not ${results.verdict}`]),
      ...(isSame(results.reasons, reasons) ? [] : ['the reasons of the verdict differ']),
      ...(results.unproven === (unprovenOf({ faults, proofs })[0] ?? null)
        ? []
        : ['it differs in which fault is not proven']),
    ],
  };
}

/** Such a run is not checked. Only the packer knows why it ended, and whether its history is whole. */
function hasEndedEarly({ interrupted, aborts }: Results): boolean {
  return interrupted || aborts.length > 0;
}

/** The scenarios of a run that no checker has judged: itself if it ended early, else the chapters that it skipped. */
export function unjudgedIn(results: Results): readonly string[] {
  if (hasEndedEarly(results)) return [results.scenario];
  return scenariosIn(results).flatMap(({ name, isSkipped }) => (isSkipped ? name : []));
}

/** The parts of results.json that can be recomputed from the history. */
interface Again {
  /** each line that names a run */
  readonly begun: readonly InferOp<typeof LAB_EVENTS.run>['value'][];
  readonly checks: readonly CheckerResult[];
  readonly measurements: readonly object[];
  readonly calls: Results['calls'];
  readonly faults: number;
  readonly mayBeUnsupported: boolean;
  readonly chapters: Results['chapters'];
  readonly faultLines: readonly InferOp<typeof FAULT_EVENT>[];
  readonly chapterLines: readonly InferOp<typeof LAB_EVENTS.chapter>[];
}

/** One pass over the history. */
async function readAgain(file: string, results: Results, target: TargetSchema): Promise<Again> {
  const begun: Again['begun'][number][] = [];
  let judgement: HistoryJudgement | null = null;
  const judgementOf = (): HistoryJudgement =>
    (judgement ??= new HistoryJudgement(
      judging(target, propertiesOf(begun[0]).claims),
      propertiesOf(begun[0]),
      results.nodes,
    ));
  let mayBeUnsupported = true;
  const faultLines: InferOp<typeof FAULT_EVENT>[] = [];
  const chapterLines: InferOp<typeof LAB_EVENTS.chapter>[] = [];
  for await (const op of readHistory(file)) {
    // An unsupported scenario ends before its first step. Until then, the lab only monitors the nodes.
    mayBeUnsupported &&= LAB_EVENTS.run.is(op) || target.isMonitoring?.(op) === true;
    if (LAB_EVENTS.run.is(op)) begun.push(op.value);
    if (FAULT_EVENT.is(op)) faultLines.push(op);
    if (LAB_EVENTS.chapter.is(op)) chapterLines.push(op);
    judgementOf().add(op);
  }
  const { tally, measurements, chapters } = judgementOf();
  const checks = judgementOf().checks(!hasEndedEarly(results));
  return {
    begun,
    checks,
    measurements,
    calls: tally.counts,
    faults: tally.faults,
    mayBeUnsupported,
    chapters,
    faultLines,
    chapterLines,
  };
}

function propertiesOf(begun: Again['begun'][number] | undefined): Properties {
  return { claims: begun?.claims ?? {}, exceptions: begun?.exceptions ?? {} };
}

/** A run is judged by what it recorded. Under the name of a shipped scenario, that must be what the lab ships. */
function differencesOfProperties(
  recorded: Properties,
  results: Results,
  shipped?: Properties,
): readonly string[] {
  const shown = (results.exceptions ?? []).map(({ checker, reason }) => [checker, reason]);
  const { claims, exceptions } = shipped ?? recorded;
  return [
    ...(isSame(shown, Object.entries(recorded.exceptions)) ? [] : ['its exceptions differ from the history']),
    ...(isSame({ claims, exceptions }, recorded)
      ? []
      : [`it has other checks than the lab's ${results.scenario}`]),
  ];
}

function differencesOfHistory(again: Again, results: Results): readonly string[] {
  return [
    ...differencesOfRun(again.begun, results),
    ...(isDeepStrictEqual(again.calls, results.calls) ? [] : ['the counts of calls differ from the history']),
    ...(isSame(again.chapters ?? [], results.chapters ?? []) ? [] : ['its chapters differ from the history']),
    ...(isSame(again.measurements, results.measurements)
      ? []
      : ['the measured times differ from the history']),
  ];
}

/** A run without checks may have ended before its first line. */
function differencesOfRun(begun: Again['begun'], results: Results): readonly string[] {
  const [first, ...more] = begun;
  if (more.length > 0) return [`the history has ${begun.length} runs`];
  if (first === undefined) return results.checks.length > 0 ? ['the history does not name its run'] : [];
  const names = ['runId', 'scenario', 'backend', 'seed', 'nodes'] as const;
  return names.every((name) => isDeepStrictEqual(first[name], results[name]))
    ? []
    : ['the history belongs to another run'];
}

function differencesOfBackend({ backend, environment }: Results): readonly string[] {
  const hadEngine = environment.engine !== null;
  if (hadEngine === (backend === 'containers')) return [];
  return [`it names ${backend} and ${hadEngine ? 'a' : 'no'} container engine`];
}

/** `verify` prints both names, so neither may contain text that reads as a result or as another target's name. */
function differencesOfName({ scenario, target }: Results): readonly string[] {
  const areNames = [scenario, target].every((name) => Name.safeParse(name).success);
  return areNames ? [] : ['its scenario or its target has an invalid name'];
}

function differencesOfChecks(written: Results['checks'], found: readonly CheckerResult[]): readonly string[] {
  const names = [...new Set([...written, ...found].map(({ checker }) => checker))];
  return names.flatMap((name) => {
    const [before, twice] = written.filter(({ checker }) => checker === name);
    const now = found.find(({ checker }) => checker === name);
    if (twice !== undefined) return [`${name}: is judged twice`];
    if (before === undefined) return [`${name}: was not written down`];
    if (now === undefined) return [`${name}: does not judge this scenario`];
    if (before.verdict !== now.verdict)
      return [`${name}: ${now.verdict}, not ${before.verdict}: ${now.detail}`];
    return isSame(before, now) ? [] : [`${name}: ${now.detail}, not: ${before.detail}`];
  });
}
