/** `sweep`: records a target's points, breaks each once, and writes each finding as a scenario and a jest test. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { crc32 } from 'node:zlib';
import type { SweepOptions, SweepResult } from '../api/types.ts';
import { findBudgetMs } from '../core/history/properties.ts';
import { NotSteadyError } from '../core/lab.ts';
import { listCheckers } from '../core/run/judgement.ts';
import { FILES, makeRunDirectory, newRunId, writeJson } from '../core/run/run-directory.ts';
import type { StepFields } from '../core/search/variants.ts';
import type { Target } from '../core/target.ts';
import { errorMessage } from '../core/util/error-message.ts';
import { Duration, parseText } from '../core/util/files.ts';
import { UsageError } from '../core/util/usage-error.ts';
import { CheckerCategories } from '../explore/checker-categories.ts';
import { code, createEmptyScenario, writeFailure } from '../explore/written.ts';
import type { Frame } from '../explore/written.ts';
import { linesOf, renderMap } from './map.ts';
import { Player } from './player.ts';
import type { PlayerOptions } from './player.ts';
import { State, Sweep } from './sweep.ts';
import type { Finding } from './sweep.ts';
import { getTrialKey, SweepVariants } from './trials.ts';
import type { Trial } from './trials.ts';

export interface SweepCommandOptions extends PlayerOptions, SweepOptions {
  readonly seed: number;
  /** the directory for scenarios and tests; null: it writes none */
  readonly out: string | null;
  readonly frame?: Frame;
}

/** The targets of a sweep count a recovery that has lasted this long. A relapse shows in the next trial. */
export const STABLE_MS = 200;

const STATE_FILE = 'sweep.json';
/** Guesses, for a project that claims nothing else. */
const RECOVERY_MS = 20_000;
const CALL_MS = 10_000;
const LIMIT_MS_MAX = 600_000;
/** A proof waits longer than this for its message anyway. */
const RECURS_MS = 2_000;
const EXCEPT = {
  availability: 'a sweep also kills what has no replica',
  needed: 'a sweep breaks what it has recorded',
};

/** Also returns after an interruption. @throws UsageError, BadFileError, BackendUnavailableError */
export async function sweep(target: Target, options: SweepCommandOptions): Promise<SweepResult> {
  const { nodes, signal, progress, resume, only, shard: { index, count } = { index: 1, count: 1 } } = options;
  const { name } = target;
  const earlier = resume === undefined ? null : readState(resume, name);
  const variants = new SweepVariants(target.faults);
  // This refuses a state with unknown variants before any trial runs.
  for (const trial of earlier?.findings.flatMap(({ steps }) => steps) ?? []) variants.get(trial);
  const budgetMs =
    options.duration === undefined ? Infinity : Number(options.duration) || Duration.parse(options.duration);
  const emptyScenario = createEmptyScenario(target, frameOf(target, options, 0), { file: 'sweep', nodes });
  const categories = new CheckerCategories(listCheckers(target, emptyScenario));
  const directory = resume ?? makeRunDirectory(options.resultsIn, `sweep-${newRunId()}`);
  const player = new Player(target, { ...options, categories, resultsIn: directory });
  const startedAt = performance.now();
  const now = (): number => performance.now() - startedAt;
  const state: State = earlier ?? {
    version: 1,
    target: name,
    seed: options.seed,
    slowestMs: 0,
    points: [],
    outcomes: {},
    findings: [],
    notes: [],
  };
  const latencyMs = findBudgetMs(emptyScenario.claims, 'latency') ?? 0;
  const stepsOf = (trials: readonly Trial[]): readonly StepFields[] =>
    trials.map((trial) =>
      variants.toStep(trial, state.slowestMs > RECURS_MS ? state.slowestMs : 0, latencyMs),
    );
  const inherited = Object.keys(state.outcomes).length;
  let running: Sweep | null = null;
  let leftovers: readonly string[];
  let problem: string | null = null;
  try {
    if (earlier === null)
      Object.assign(state, await player.record(frameOf(target, options, null), state.seed));
    const frame = frameOf(target, options, state.slowestMs);
    running = new Sweep(state, {
      isOwn: (trial) =>
        (only?.includes(trial.point.kind) ?? true) && crc32(getTrialKey(trial)) % count === index - 1,
      categories,
      variants,
      repeats: options.repeats ?? 5,
      failFast: options.failFast ?? false,
      budgetMs,
      now,
      play: (trials, seed) => {
        // Only a run that began in time is cut short, and not one that examines a failure.
        const isCut = now() < budgetMs && new Set(trials).size > 1;
        return player.play(stepsOf(trials), frame, seed, () => !isCut || now() < budgetMs);
      },
      refresh: () => player.close(),
      save: () => writeJson(directory, STATE_FILE, state),
      progress,
    });
    if (earlier !== null && running.left.length === 0)
      throw new UsageError(`the sweep in ${directory} has played all these trials; start a new one`);
    const points = new Set(running.trials.map(({ point }) => point));
    progress(`${points.size} points, ${running.trials.length} trials; seed ${state.seed}`);
    await running.run();
  } catch (error) {
    if (error instanceof NotSteadyError) problem = error.message;
    else if (!signal.aborted) throw error;
  } finally {
    leftovers = await player.close();
  }
  const builder = target.formatBuilder?.(nodes, 'containers') ?? null;
  const handBack = (finding: Finding): readonly string[] => {
    const steps = collapsed(stepsOf(finding.steps));
    const script = { ...finding, steps, words: variants.describeTrials(finding.steps) };
    const inline = `steps: await lab.run(${code(steps)});`;
    if (options.out === null) return [inline];
    try {
      const frame = frameOf(target, options, state.slowestMs);
      const { scenario, test } = writeFailure(
        script,
        frame,
        { name, builder, hasCommand: target.hasCommand },
        options.out,
      );
      return [`scenario: ${scenario}`, ...(test === null ? [] : [`test: ${test}`])];
    } catch (error) {
      return [`no test was written: ${errorMessage(error)}`, inline];
    }
  };
  const verdict = signal.aborted
    ? 'interrupted'
    : leftovers.length > 0
      ? 'error'
      : (running?.verdict ?? 'inconclusive');
  const map = {
    state,
    variants,
    trials: running?.trials ?? [],
    verdict,
    problems: [
      ...(problem?.split('\n') ?? []),
      ...(running?.errors ?? []),
      ...(inherited === 0
        ? []
        : [`${inherited} outcomes are from before --resume, and void if the project has changed`]),
      ...leftovers.map((what) => `left behind: ${what}`),
    ],
  };
  const resuming = `sweep the same --target with --resume ${directory}`;
  const report = path.join(directory, FILES.report);
  writeFileSync(report, renderMap(map, directory));
  if (running !== null) writeJson(directory, STATE_FILE, state);
  return {
    verdict,
    findings: state.findings.map(({ checker, steps, repeated, foundAtMs }) => ({
      checker,
      fault: variants.describeTrials(steps),
      repeated,
      foundAtMs,
    })),
    lines: [
      ...linesOf(map, handBack),
      ...(running?.left.length ? [`to go on: ${resuming}`] : []),
      `report: ${report}`,
    ],
    directory,
  };
}

/** The claims of a sweep's runs. @param slowestMs of a call; null: not known yet */
export function frameOf(
  target: Target,
  { nodes, frame = {} }: Pick<SweepCommandOptions, 'nodes' | 'frame'>,
  slowestMs: number | null,
): Frame {
  const { claims } = createEmptyScenario(target, frame, { file: 'sweep', nodes });
  const except = Object.fromEntries(Object.entries(EXCEPT).filter(([claim]) => claim in claims));
  if (slowestMs === null) return { ...frame, except };
  const stated = [...(target.stated ?? []), ...Object.keys(frame.claims ?? {})];
  const limit = (claim: string, guessMs: number): string => {
    const claimedMs = stated.includes(claim) ? findBudgetMs(claims, claim) : null;
    return `${Math.ceil(Math.min(LIMIT_MS_MAX, (claimedMs ?? guessMs) + 3 * slowestMs) / 1_000)}s`;
  };
  const own = { recovery: limit('recovery', RECOVERY_MS), 'calls-end': limit('calls-end', CALL_MS) };
  return { ...frame, claims: { ...frame.claims, ...own }, except };
}

/** Equal steps become one with `times`. */
function collapsed(steps: readonly StepFields[]): readonly StepFields[] {
  const isOneKind = steps.length > 1 && new Set(steps.map(code)).size === 1;
  return isOneKind ? [{ ...steps[0], after: '0s', times: steps.length }] : steps;
}

function readState(directory: string, name: string): State {
  const file = path.join(directory, STATE_FILE);
  let state: State;
  try {
    state = parseText(readFileSync(file, 'utf8'), State, file);
  } catch (error) {
    throw new UsageError(`cannot resume: ${(error as Error).message}`);
  }
  if (state.target !== name) throw new UsageError(`${file} is a sweep of ${state.target}, not of ${name}`);
  return state;
}
