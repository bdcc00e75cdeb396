/** The gate and its reports, with runs that only return prepared results. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { newDirectory } from '../../test/support/directory.ts';
import { sampleResults } from '../../test/support/sample-results.ts';
import { formatRecoveryMeasurementName } from '../history/measurement-names.ts';
import type { RunResults } from './results.ts';
import { runGateAndReport } from '../../report/reporting.ts';
import type { Target } from '../target.ts';
import type { GateOptions } from './gate.ts';

const { jest } = import.meta;
type Check = RunResults['checks'][number];

const check = (checker: string, verdict: Check['verdict'], ...promises: ('P1' | 'P2')[]): Check => ({
  checker,
  claim: checker,
  verdict,
  detail: '',
  violations: [],
  promises,
});
const missing = 'the cut: no evidence';
const UNPROVEN = { reasons: [missing], unproven: missing };
const PASS = { verdict: 'pass', reasons: [], checks: [check('x', 'pass', 'P1')] } as const;
const FAIL = { verdict: 'fail', checks: [check('x', 'fail', 'P1')] } as const;
const OPEN = { ...PASS, ...UNPROVEN, verdict: 'inconclusive' } as const;
const SKIP = {
  verdict: 'unsupported',
  checks: [],
  reasons: ['no disk'],
  aborts: ['unsupported: no disk'],
} as const;

const NO_ENGINE = { ...sampleResults().environment, engine: null };

afterEach(() => jest.restoreAllMocks());

it.each([
  ['a pass', 1, 'PASS', [PASS]],
  ['a failure', 1, 'FAIL', [FAIL, PASS]],
  ['an error', 1, 'ERROR', [{ verdict: 'error' }, PASS]],
  ['an inconclusive run and a pass', 2, 'PASS (repeated once: a)', [OPEN, PASS]],
  ['an inconclusive run and a failure', 2, 'FAIL (repeated once: a)', [OPEN, FAIL, PASS]],
  ['two inconclusive runs', 2, 'INCONCLUSIVE (repeated once: a)', [OPEN, OPEN, PASS]],
] as const)('after %s, it has made %i attempts and says %s', async (_name, attempts, line, a) => {
  const { results, text, junit } = await gateOf({ a });
  expect(results.runs).toHaveLength(attempts);
  expect(text).toContain(`verdict: ${line}\n`);
  expect(junit.match(/<testsuite /g)).toHaveLength(attempts);
  expect(isGreen(junit)).toBe(results.verdict === 'pass');
});

it.each([
  ['', [], 'PASS (partial: skipped b)'],
  ['true', ['b'], 'PASS (partial: skipped b)'],
  [
    'true',
    ['a'],
    'INCONCLUSIVE (partial: skipped b; in CI, a skipped scenario prevents a pass unless you add --allow-skip NAME: b)',
  ],
])('with CI=%j and the allowed skips %j, a skipped scenario gives %s', async (CI, allowSkip, line) => {
  const { results, text, junit } = await gateOf({ a: [PASS], b: [SKIP] }, { allowSkip, CI });
  expect(text).toContain(`verdict: ${line}\n`);
  expect(isGreen(junit)).toBe(results.verdict === 'pass');
});

it.each([
  ['pass', 'it breaks', FAIL],
  ['fail', 'it holds', PASS],
  ['fail', 'it is not checked', { ...PASS, checks: [check('y', 'pass')] }],
  ['fail', 'something else breaks too', { ...FAIL, checks: [...FAIL.checks, check('y', 'fail')] }],
  ['inconclusive', 'it breaks, but a fault is not proven', { ...FAIL, ...UNPROVEN }],
  [
    'inconclusive',
    'it breaks, but another check is open',
    { ...FAIL, checks: [...FAIL.checks, check('y', 'unknown')] },
  ],
])('a property that is known to break gives %s if %s', async (verdict, _name, run) => {
  const { results, junit } = await gateOf({ a: [run, run] }, { breaks: ['x'] });
  expect(results.verdict).toBe(verdict);
  expect(isGreen(junit)).toBe(verdict === 'pass');
});

it.each([
  ['during a run', [{ verdict: 'error', backend: 'containers', environment: NO_ENGINE }], ['c']],
  ['between two runs', [], ['b', 'c']],
] as const)('reports what it has finished if the engine goes away %s', async (_when, b, notRun) => {
  const { results, text, junit } = await gateOf({ a: [PASS], b, c: [PASS] }, { backend: 'containers' });
  expect(results).toMatchObject({ verdict: 'error', notRun });
  expect(results.runs[0]).toMatchObject({ scenario: 'a', verdict: 'pass' });
  expect(text).toContain(
    'verdict: ERROR (the container engine stopped responding, so the remaining scenarios were not run. ',
  );
  expect(isGreen(junit)).toBe(false);
});

it('stops at the first failure with --fail-fast, and names what it has not run', async () => {
  const { results, text } = await gateOf({ a: [SKIP], b: [FAIL], c: [PASS] }, { failFast: true });
  expect(results).toMatchObject({ verdict: 'fail', notRun: ['c'] });
  expect(text).toMatch(/^not run +c$/m);
});

it('shows what the checkers concluded about each promise, what is not covered, and the exceptions', async () => {
  const exceptions = [{ checker: 'z', reason: 'a wiped node forgets' }];
  const { text } = await gateOf({
    a: [{ ...FAIL, exceptions, checks: [check('x', 'pass', 'P1'), check('y', 'fail', 'P1')] }],
    b: [{ ...OPEN, checks: [check('x', 'pass', 'P1', 'P2')] }, PASS],
    c: [SKIP],
  });
  expect(text.replaceAll(/ +/g, ' ').replace(/^(all .*) \d+ s$/m, '$1 0 s')).toContain(
    [
      'scenario verdict P1 P2 took',
      'a FAIL ✕ · 15 s',
      'b, first attempt inconclusive ? ? 15 s',
      'b pass ◐ · 15 s',
      'c skipped · · 15 s',
      'all FAIL ✕ · 0 s',
      '',
      'Not covered',
      'what why',
      'P1: acknowledged writes survive no scenario kills all nodes at the moment when a writer loses its disk',
      'P2: the nodes converge no scenario produced a result for this property',
      'c no disk',
      '',
      'Exceptions',
      'scenario checker why',
      'a z a wiped node forgets',
    ].join('\n'),
  );
  expect(text).toMatch(/^b +P2P dropped → sync_mode HTTP +989 ms +989 ms +1500 ms +1\/1$/m);
});

it('shows the slowest recovery, even if its scenario sets no budget', async () => {
  const recovery = (ms: number, budgetMs: number | null): Partial<RunResults> => ({
    ...PASS,
    measurements: [{ what: formatRecoveryMeasurementName(0), from: 0, ms, budgetMs, round: 0 }],
  });
  const { text } = await gateOf({ a: [recovery(8_000, 2_000)], b: [recovery(27_000, null)] });
  expect(text).toMatch(
    /^a +fault N healed .* 8000 ms +2000 ms +0\/1\nb +fault N healed .* 27000 ms +no budget$/m,
  );
});

it('shows the limit that applied beside a budget that was missed', async () => {
  const measurements = [{ what: 'failover', from: 0, ms: 1_700, budgetMs: 1_500, limitMs: 4_500, round: 0 }];
  const { text } = await gateOf({ a: [{ ...PASS, measurements }] });
  expect(text).toMatch(/ budget +met +limit\na +failover +1700 ms +1700 ms +1500 ms +0\/1 +4500 ms$/m);
});

it.each([
  [{ backend: 'processes' }, true],
  [{ backend: 'simulated' }, false],
  [{ name: 'shop' }, false],
] as const)('with %j, it says that a missed budget may pass: %s', async (options, isSaid) => {
  const { text } = await gateOf({ a: [PASS] }, options);
  expect(text.includes('A missed budget may pass.')).toBe(isSaid);
});

it('links its page to the runs, and lets no text become markup', async () => {
  const reasons = ['a | b\n| <img src=x> [link](javascript:x)'];
  const { page, summary } = await gateOf({ '<b>': [{ ...FAIL, reasons }] });
  expect(page).toContain('href="%3Cb%3E/report.html"');
  expect(page).toContain('escritas confirmadas sobrevivem');
  expect(page + summary).not.toMatch(/<b>|<img/);
  expect(summary).not.toContain('[link]');
  expect(
    summary
      .split('\n')
      .find((line) => line.includes('javascript'))
      ?.split('|'),
  ).toHaveLength(4);
});

/** @param scenarios by name: the results of its attempts */
async function gateOf(
  scenarios: Readonly<Record<string, readonly Partial<RunResults>[]>>,
  {
    CI = '',
    breaks = [],
    name,
    ...options
  }: Partial<GateOptions & Record<'CI' | 'name', string> & { breaks: string[] }> = {},
) {
  const resultsDirectory = newDirectory();
  const GITHUB_STEP_SUMMARY = path.join(resultsDirectory, 'summary.txt');
  // A dumb terminal gets neither a bar nor colours, so the text is the same wherever jest runs.
  jest.replaceProperty(process, 'env', { ...process.env, CI, GITHUB_STEP_SUMMARY, TERM: 'dumb' });
  const write = jest.spyOn(process.stdout, 'write').mockReturnValue(true);
  const left = new Map(Object.entries(scenarios).map(([scenario, attempts]) => [scenario, [...attempts]]));
  const target = {
    name,
    properties: ['P1', 'P2'],
    promises: {
      P1: {
        statement: 'acknowledged writes survive',
        gap: 'no scenario kills all nodes at the moment when a writer loses its disk',
      },
      P2: { statement: 'the nodes converge' },
    },
    translations: { 'acknowledged writes survive': 'escritas confirmadas sobrevivem' },
    ...(name === undefined && { budgetsDescription: 'A missed budget may pass.' }),
    gate: [...left.keys()].map((scenario) => ({ scenario: { name: scenario }, breaks })),
    workloads: [],
    hasOnlyGeneratedData: true,
    describeEnvironment: async () => NO_ENGINE,
  } as unknown as Target;
  const { signal } = new AbortController();
  const { results, directory } = await runGateAndReport(
    {
      target,
      backend: 'processes',
      nodes: null,
      seed: 7,
      resultsDirectory,
      signal,
      verbose: true,
      ...options,
    },
    async ({ scenario: { name: scenario } }) => {
      const attempt = left.get(scenario)?.shift();
      if (attempt === undefined) throw new Error('connect ENOENT /var/run/docker.sock');
      return { results: { ...sampleResults(), scenario, ...attempt }, proofs: [], directory: scenario };
    },
  );
  const read = (file: string): string => readFileSync(path.resolve(directory, file), 'utf8');
  const text = write.mock.calls.map(([written]) => String(written)).join('');
  return {
    results,
    text,
    junit: read('junit.xml'),
    page: read('report.html'),
    summary: read(GITHUB_STEP_SUMMARY),
  };
}

function isGreen(junit: string): boolean {
  return /<testsuites [^>]* failures="0" errors="0"/.test(junit);
}
