/** `explore`: searches a target for a schedule that breaks a claim, and writes it as a scenario and as a jest test. */
import path from 'node:path';
import type { Checker } from '../core/checker.ts';
import { UsageError } from '../core/util/usage-error.ts';
import { findBudgetMs } from '../core/history/properties.ts';
import { readHistory } from '../core/history/read.ts';
import { BadFileError } from '../core/util/files.ts';
import { PROGRAM } from '../core/util/program.ts';
import { EXIT_CODES } from '../core/verdict.ts';
import type { Verdict } from '../core/verdict.ts';
import { prefixed, table } from '../report/text.ts';
import { listCheckers } from '../core/run/judgement.ts';
import { FILES, newRunId } from '../core/run/run-directory.ts';
import { runAndReport } from '../report/write.ts';
import type { RunOptions } from '../core/run/run.ts';
import { failedIn } from '../core/run/results.ts';
import type { Target } from '../core/target.ts';
import type { Scenario } from '../core/scenario/scenario.ts';
import { CheckerCategories } from './checker-categories.ts';
import { describeFaults, FaultGenerator, findSparedServices, MOMENTS } from '../core/search/generator.ts';
import type { DrawnFault } from '../core/search/generator.ts';
import { Search } from './search.ts';
import type { Attempt, Failure } from './search.ts';
import { createEmptyScenario, toScenarioFields, writeFailure } from './written.ts';
import type { Frame, Script, Subject } from './written.ts';
import { LAB_EVENTS, FAULT_EVENT } from '../core/history/events.ts';

export interface ExploreOptions extends Pick<RunOptions, 'backend' | 'nodes' | 'seed'> {
  /** the target's file; absent: the command drafts one */
  readonly target?: string | undefined;
  readonly budgetMs: number;
  /** The names of the variants to try. Default: all. */
  readonly kinds?: readonly string[] | undefined;
  readonly variables: Readonly<Record<string, string>>;
  readonly repeats: number;
  /** the directory for what it writes */
  readonly out: string;
}

type Options = ExploreOptions & Pick<RunOptions, 'resultsIn' | 'signal' | 'progress'>;

export interface Explored {
  readonly verdict: Verdict;
  readonly seed: number;
  readonly runs: readonly Pick<Attempt, 'verdict' | 'directory'>[];
  /** the faults that are proven */
  readonly covered: readonly DrawnFault[];
  readonly failure:
    | (Omit<Failure, 'attempt'> & { report: string; scenario: string; test: string | null })
    | null;
}

/** The budgets of a target are meant for one fault at a time. */
const RECOVERY_MS_MIN = 60_000;

/** Prints what it has covered and found, also after an interruption. @returns the exit code, and the same as data */
export async function explore(
  target: Target,
  options: Options,
): Promise<{ readonly exitCode: number; readonly explored: Explored }> {
  const { nodes, seed, signal, progress } = options;
  const { frame, checkers } = frameOf(target, options);
  const generator = new FaultGenerator(target.faults, { purpose: 'explore', peerPorts: target.peerPorts });
  checkVariantNames(options.kinds, generator.variantNames);

  const parse = (steps: readonly DrawnFault[], own: number): Scenario =>
    target.parse(toScenarioFields('explored', toScript(steps, own, generator), frame), {
      file: 'explore',
      nodes,
    });
  const choices = generator
    .listChoices(target.createLayout(nodes), options.kinds)
    .filter((choice) =>
      fits(() => parse([{ ...choice, moment: 'calm', round: 1, at: 0, holdMs: 1_000 }], 0)),
    );
  if (choices.length === 0) throw new UsageError('none of these faults fits this target');
  const resultsIn = path.join(options.resultsIn, `explore-${newRunId()}`);
  const startedAt = performance.now();
  progress(`seed ${seed}; ${choices.length} combinations of a fault and its victims`);
  const categories = new CheckerCategories(checkers);
  const search = new Search({
    ...options,
    choices,
    categories,
    generator,
    now: () => performance.now() - startedAt,
    attempt: (steps, own) =>
      attempt(steps, categories, { ...options, target, resultsIn, seed: own, scenario: parse(steps, own) }),
  });
  await search.run().catch((error: unknown) => {
    if (!signal.aborted) throw error;
  });
  const { attempts, failure } = search;
  const covered = attempts.flatMap(({ proven }) => proven);
  const subject = subjectOf(target, options);
  const spared = findSparedServices(covered, target.createLayout(nodes));
  const verdict = search.verdict === 'pass' && spared.length > 0 ? 'inconclusive' : search.verdict;
  const explored: Explored = {
    verdict: signal.aborted ? 'interrupted' : verdict,
    seed,
    runs: attempts.map((one) => ({ verdict: one.verdict, directory: one.directory })),
    covered,
    failure: failure && write(failure, generator, frame, subject, options.out),
  };
  const untried = choices.filter(
    ({ kind, who }) => !covered.some((one) => one.kind === kind && one.who === who),
  );
  const lines = [
    '',
    ...coverageOf(explored, [...new Set(choices.map(({ kind }) => kind))]),
    ...(untried.length > 0
      ? [`not covered: ${untried.map(({ kind, who }) => `${kind} ${who}`).join(', ')}`]
      : []),
    ...(spared.length > 0
      ? [`never the victim: ${spared.join(', ')}; a pass needs a longer --duration`]
      : []),
    `checked: ${checkers.map(({ name }) => name).join(', ')}`,
    `reports: ${resultsIn}`,
    ...findingOf(explored, search, subject.flags),
    `verdict: ${explored.verdict.toUpperCase()}`,
  ];
  console.log(lines.join('\n'));
  return { exitCode: EXIT_CODES[explored.verdict], explored };
}

/** @throws UsageError if one of the names is not among the variants */
export function checkVariantNames(names: ExploreOptions['kinds'], variantNames: readonly string[]): void {
  const unknownName = names?.find((name) => !variantNames.includes(name));
  if (unknownName !== undefined)
    throw new UsageError(`--faults takes ${variantNames.join(', ')}, but not ${unknownName}`);
}

/** @throws BadFileError for a variable that the target does not have */
function frameOf(
  target: Target,
  { variables, nodes }: Options,
): { frame: Frame; checkers: readonly Checker[] } {
  const parse = (fields: Frame): Scenario => createEmptyScenario(target, fields, { file: '--var', nodes });
  const { claims } = parse({});
  const frame = {
    ...(Object.keys(variables).length > 0 && { variables }),
    ...((findBudgetMs(claims, 'recovery') ?? Infinity) < RECOVERY_MS_MIN && {
      claims: { recovery: `${RECOVERY_MS_MIN / 1000}s` },
    }),
    ...('availability' in claims && {
      except: { availability: 'the faults may hit more nodes than the system can spare' },
    }),
  };
  return { frame, checkers: listCheckers(target, parse(frame)) };
}

function toScript(faults: readonly DrawnFault[], seed: number, generator: FaultGenerator): Script {
  return { steps: generator.toSteps(faults), words: describeFaults(faults), seed };
}

function fits(parse: () => Scenario): boolean {
  try {
    parse();
    return true;
  } catch (error) {
    if (error instanceof BadFileError) return false;
    throw error;
  }
}

/** Step i of the schedule is the drawn step i. */
async function attempt(
  steps: readonly DrawnFault[],
  categories: CheckerCategories,
  options: Omit<RunOptions, 'rounds' | 'durationMs'>,
): Promise<Attempt> {
  const unsupported = new Set<number>();
  const schedule: Scenario['schedule'] = (given) => {
    const made = options.scenario.schedule(given);
    for (const step of made.steps)
      if (step.do === 'fault' && given.findUnsupportedReason(step.spec) !== null) unsupported.add(step.id);
    return made;
  };
  const { results, directory } = await runAndReport({
    ...options,
    scenario: { ...options.scenario, schedule },
    rounds: 1,
    durationMs: null,
    progress: (line) =>
      /^(#\d+ [\w-]+:|building )/.test(line) && options.progress(`  ${line.split(': ')[0]}`),
  });
  options.signal.throwIfAborted();
  const proven = new Set<number>();
  let rounds = 0;
  for await (const op of readHistory(path.join(directory, FILES.history))) {
    if (LAB_EVENTS.mark.is(op) && op.value === 'steady') rounds = 1;
    if (FAULT_EVENT.is(op)) rounds = Math.max(rounds, steps[op.value.id]?.round ?? 0);
    if (FAULT_EVENT.is(op) && op.value.phase === 'begun') proven.add(op.value.id);
    if (FAULT_EVENT.is(op) && op.value.phase === 'unproven') proven.delete(op.value.id);
  }
  const failed = results.verdict === 'fail' ? failedIn(results) : [];
  return {
    ...results,
    failed: failed.toSorted(categories.compare),
    // A run that ended early has not checked the claims.
    proven: results.aborts.length > 0 ? [] : steps.filter((_, id) => proven.has(id)),
    unsupported: steps.filter((_, id) => unsupported.has(id)),
    // A round that could not begin, for example without a leader, counts as tried.
    rounds: rounds + Number(rounds > 0 && results.aborts.length > 0),
    directory,
  };
}

/** How a scenario file and a test name the system. `builder` is null if the API cannot start it. */
function subjectOf(target: Target, { target: file, nodes, backend }: Options) {
  const flags = Object.entries({
    target: file ?? null,
    nodes,
    cluster: backend === 'containers' ? null : backend,
  });
  return {
    name: target.name,
    flags: flags.flatMap(([name, value]) => (value === null ? [] : `--${name} ${value}`)),
    builder: target.formatBuilder?.(nodes, backend) ?? null,
    builderImports: target.builderImports,
    hasCommand: target.hasCommand,
  };
}

function write(
  { attempt: last, ...failure }: Failure,
  generator: FaultGenerator,
  frame: Frame,
  subject: Subject,
  out: string,
): Explored['failure'] {
  const script = toScript(failure.steps, failure.seed, generator);
  const files = writeFailure({ ...failure, ...script }, frame, subject, out);
  return { ...failure, report: path.join(last.directory, FILES.report), ...files };
}

function coverageOf({ covered, runs }: Explored, kinds: readonly string[]): readonly string[] {
  const count = (kind: string, moment: string): string =>
    String(covered.filter((one) => one.kind === kind && one.moment === moment).length || '-');
  const verdicts = Array.from(
    Map.groupBy(runs, ({ verdict }) => verdict),
    ([verdict, all]) => `${all.length} ${verdict}`,
  );
  return [
    ...table(
      ['proven faults', ...MOMENTS],
      kinds.map((kind) => [kind, ...MOMENTS.map((moment) => count(kind, moment))]),
    ),
    `runs: ${verdicts.join(', ') || 'none'}`,
  ];
}

function findingOf(
  { failure, verdict }: Explored,
  search: Search,
  flags: readonly string[],
): readonly string[] {
  const reasonsOf = (one?: Attempt): readonly string[] =>
    (one?.reasons ?? []).slice(0, 4).map((line) => prefixed('  ', line));
  if (failure === null)
    return [
      'no failure found',
      ...(verdict === 'pass' ? [] : reasonsOf(search.attempts.findLast((one) => one.verdict !== 'pass'))),
    ];
  const { checker, steps, repeated, foundAtMs, report, scenario, test } = failure;
  return [
    ...search.attempts.flatMap(({ failed, directory }) =>
      failed.length === 0 ? [] : `${failed.join(', ')} failed in ${directory}`,
    ),
    '',
    `${checker} breaks under: ${describeFaults(steps)}`,
    ...reasonsOf(search.failure?.attempt),
    `found after ${Math.round(foundAtMs / 1000)} s; failed again in ${repeated.failed} of ${repeated.of} runs`,
    `report: ${report}`,
    `scenario: ${PROGRAM} run ${[scenario, ...flags].join(' ')}`,
    ...(test === null ? [] : [`test: ${test}`]),
  ];
}
