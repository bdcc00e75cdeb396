/** The sweep against a model of a project, whose damage lasts until it is restarted. */
import { createRecoveryChecker } from '../compose/timing-checkers.ts';
import { staysUpChecker } from '../core/stays-up-checker.ts';
import { CheckerCategories } from '../explore/checker-categories.ts';
import { BUILT_IN_FAULTS } from '../faults/index.ts';
import { callClaimsWorkload } from '../workloads/calls.ts';
import { formatSweepReport } from './sweep-report.ts';
import type { FaultPoint } from './points.ts';
import { Sweep } from './sweep.ts';
import type { TrialRunResult, SweepState, SweepLoopOptions } from './sweep.ts';
import { getTrialKey, SweepVariants } from './trials.ts';
import type { Trial } from './trials.ts';

const variants = new SweepVariants(BUILT_IN_FAULTS);
const POINTS = Array.from('abcdefghij', (name): FaultPoint => ({
  kind: 'message',
  name,
  victim: 'db',
  aim: {},
}));

/** @param since the keys of the trials since the project's start, this one last. @returns the checker that breaks */
type Model = (since: readonly string[]) => string | null;

it('plays each trial once on one project, and counts a point that never recurs as not reached', async () => {
  const { sweep, played, starts, lines } = await swept(() => null);
  expect([sweep.verdict, played.length, new Set(played).size, starts]).toEqual(['pass', 50, 50, 1]);
  expect(lines.at(-1)).toBe(
    '9 of 10 fault points passed all their trials. Trials: 45 passed, 5 inconclusive.',
  );
});

it('confirms a finding alone, sets it against the most similar fault, and groups those that fail alike', async () => {
  const { sweep, lines } = await swept((since) =>
    /^lose-answer [cd]$/.test(since.at(-1) ?? '') ? 'no-duplicates' : null,
  );
  expect(sweep.verdict).toBe('fail');
  expect(lines).toContain('The claim no-duplicates is violated when the response is lost [c].');
  expect(lines).toContain('  Reproduced in 5 of 5 runs. When the request is lost instead, 0 of 5 runs fail.');
  expect(lines).toContain('  Other trials with the same symptom: 1, such as lose-answer d');
  expect(lines.at(-1)).toBe(
    '7 of 10 fault points passed all their trials. Trials: 43 passed, 2 failed, 5 inconclusive.',
  );
});

it('lets a reliable failure stand for an earlier one that came by chance', async () => {
  let steps = 0;
  const { lines } = await swept((since) => {
    steps += 1;
    return steps === 1 || since.at(-1) === 'half c' ? 'stays-up' : null;
  });
  expect(lines.filter((line) => /violated|Reproduced|same symptom/.test(line))).toEqual([
    'The claim stays-up is violated when only half of the response arrives [c].',
    expect.stringMatching(/^ {2}Reproduced in 5 of 5 runs/),
    '  Other trials with the same symptom: 1, such as lose-answer a',
  ]);
});

it('shrinks damage that builds up to the repetitions that it needs', async () => {
  const leak: Model = (since) =>
    since.filter((key) => /^lose [a-f]/.test(key)).length >= 5 ? 'recovery' : null;
  const { state } = await swept(leak, { failFast: true });
  expect(state.findings.map(({ steps }) => variants.describeTrials(steps))).toEqual([
    'the request is lost [e], 5 times in a row',
  ]);
});

it('makes a failure reliable that comes by chance, also if it shows only in the next trial', async () => {
  // The harm of b shows in the next trial. On its own it fails only by chance, which ends after the shrinking.
  let isLucky = true;
  const reportProgress = (line: string): void => {
    isLucky &&= !line.startsWith('repetition');
  };
  const late: Model = (since) =>
    since.at(-2) === 'lose-answer b' || (isLucky && since.join() === 'lose-answer b') ? 'stays-up' : null;
  const { lines } = await swept(late, { failFast: true, reportProgress });
  expect(lines.join('\n')).toMatch(
    /^The claim stays-up is violated when the response is lost \[b\], 3 times.*\n.*in 5 of 5 runs/m,
  );
});

it('shrinks a failure that needs two different trials', async () => {
  const both: Model = (since) =>
    since.includes('lose-answer b') && since.at(-1) === 'lose d' ? 'stays-up' : null;
  const { state } = await swept(both, { failFast: true });
  expect(state.findings.map(({ steps }) => steps.map(getTrialKey))).toEqual([['lose-answer b', 'lose d']]);
});

it.each([
  ['recovery', 'pass', /^The claim recovery was violated once when .*\[c\]/m],
  ['calls-end', 'pass', /^The claim calls-end was violated once when .*\[c\]/m],
  ['no-lost-items', 'fail', /^The claim no-lost-items is violated .*\n.*in 0 of 1 runs/m],
])('reports a break of %s that never comes again, with the verdict %s', async (checker, verdict, said) => {
  let steps = 0;
  const { sweep, lines } = await swept(() => {
    steps += 1;
    return steps === 3 ? checker : null;
  });
  expect(sweep.verdict).toBe(verdict);
  expect(lines.join('\n')).toMatch(said);
});

it('holds no trial whose run ended before its final checks', async () => {
  const { played } = await swept((since) => (since.at(-1) === 'lose-answer c' ? 'recovery' : null));
  expect(played.filter((key) => key === 'lose-answer a').length).toBeGreaterThan(1);
});

it('does not pass when its time is over, and goes on from its state', async () => {
  let looks = 0;
  const first = await swept(() => null, {
    budgetMs: 2,
    getElapsedMs: () => {
      looks += 1;
      return looks;
    },
  });
  expect(first.sweep.verdict).toBe('inconclusive');
  const second = await swept(() => null, {}, first.state);
  expect(second.sweep.verdict).toBe('pass');
  expect(first.played.length + second.played.length).toBe(50);
});

it('gives up if the lab keeps failing', async () => {
  const { sweep } = await swept(() => null, {
    runTrials: async () => ({ ...PASSED, verdict: 'error', hasRunAllChecks: false }),
  });
  expect(sweep.verdict).toBe('error');
});

const PASSED: TrialRunResult = {
  verdict: 'pass',
  failedCheckers: [],
  outcomes: [],
  suspectIndex: 0,
  hasRunAllChecks: true,
  reasons: [],
  symptom: '',
  firstLoggedError: null,
  reportPath: '',
};

/** The point j never recurs. A missed recovery ends its run at once. */
async function swept(model: Model, options: Partial<SweepLoopOptions> = {}, earlier?: SweepState) {
  const state = earlier ?? {
    version: 1,
    target: 'shop',
    seed: 1,
    slowestMs: 0,
    points: POINTS,
    outcomes: {},
    findings: [],
    notes: [],
  };
  const played: string[] = [];
  let since = [] as string[];
  let starts = 0;
  const runTrials = async (trials: readonly Trial[]): Promise<TrialRunResult> => {
    starts += Number(since.length === 0);
    const broken: (string | null)[] = [];
    for (const key of trials.map(getTrialKey)) {
      if (broken.includes('recovery')) break;
      for (const list of [since, played]) list.push(key);
      broken.push(model(since));
    }
    const outcomes = broken.map((_, i) => (trials[i]?.point.name === 'j' ? 'not reached' : 'held'));
    const suspectIndex = broken.findIndex(Boolean);
    const checker = broken[suspectIndex];
    if (!checker) return { ...PASSED, outcomes };
    since = [];
    return {
      ...PASSED,
      verdict: 'fail',
      failedCheckers: [checker],
      outcomes,
      suspectIndex,
      hasRunAllChecks: checker !== 'recovery',
      symptom: checker,
    };
  };
  const nothing = (): undefined => undefined;
  const fixed = {
    isSelected: () => true,
    repeats: 5,
    failFast: false,
    budgetMs: Infinity,
    getElapsedMs: () => 0,
  };
  const discardProject = async (): Promise<unknown> => {
    since = [];
    return since;
  };
  const categories = new CheckerCategories([
    createRecoveryChecker(null),
    staysUpChecker,
    ...callClaimsWorkload.createCheckers({ 'calls-end': 1 }),
  ]);
  const sweep = new Sweep(state, {
    ...fixed,
    categories,
    variants,
    runTrials,
    discardProject,
    saveState: nothing,
    reportProgress: nothing,
    ...options,
  });
  await sweep.run();
  const lines = formatSweepReport(
    { state, variants, trials: sweep.trials, verdict: sweep.verdict, problems: [] },
    () => [],
  );
  return { sweep, state, played, starts, lines };
}
