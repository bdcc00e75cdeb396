/**
 * What a gate has shown, as a few tables: promise × scenario, what is not covered, exceptions, and times. They follow
 * from the checkers' verdicts. The page, the summary of a CI job and --verbose all show these same tables.
 */
import { quantile } from '../core/util/quantile.ts';
import { isRecovery, getSeriesName } from '../core/history/measures.ts';

import type { Verdict } from '../core/verdict.ts';
import { failedChapters, scenariosIn } from '../core/run/results.ts';
import type { Attempt, Gate, Results, Run } from '../core/run/results.ts';

type Tone = 'good' | 'bad' | 'unsure';

export interface Cell {
  readonly text: string;
  readonly tone?: Tone;
  /** what an abbreviation stands for */
  readonly means?: string;
  /** the run that it is about */
  readonly run?: Run;
  /** the chapter of that run */
  readonly chapter?: string;
}

export interface Table {
  readonly title: string;
  readonly note?: string;
  readonly head: readonly Cell[];
  readonly rows: readonly (readonly Cell[])[];
}

/** A cell shows the first of these that any of its checks gave. */
const SIGNS = {
  fail: { text: '✕', tone: 'bad' },
  unknown: { text: '?', tone: 'unsure' },
  known: { text: '!', tone: 'unsure' },
  partial: { text: '◐', tone: 'unsure' },
  pass: { text: '✓', tone: 'good' },
  none: { text: '·' },
} as const satisfies Record<string, Cell>;
type Sign = keyof typeof SIGNS;

const VERDICTS = {
  pass: 'pass',
  fail: 'FAIL',
  inconclusive: 'inconclusive',
  unsupported: 'skipped',
  error: 'lab error',
  interrupted: 'interrupted',
} as const;

/** The verdict of a chapter whose run has failed, when no reported violation lies in the chapter. */
const NOT_IMPLICATED: Cell = { text: 'not implicated' };

const WORST_CHECK_FIRST = ['fail', 'unknown', 'pass'] as const;
const REASONS_SHOWN = 3;

/** @returns only tables that have rows */
export function tablesOf(gate: Gate): readonly Table[] {
  const counted = gate.attempts.filter(({ isRepeated }) => !isRepeated);
  const tables = [
    reasonsOf(gate),
    matrixOf(gate),
    gapsOf(gate, counted),
    exceptionsOf(counted),
    timesOf(gate, counted),
  ];
  return tables.filter(({ rows }) => rows.length > 0);
}

/** What the verdict alone would hide: a quick gate, skipped scenarios, and repeated ones. */
export function remarksOf({ results, attempts }: Gate): readonly string[] {
  const named = (those: readonly Attempt[]): readonly string[] => those.map((one) => one.results.scenario);
  const skipped = skipsOf(attempts).map(({ name }) => name);
  const refused = skipped.filter((name) => !results.allowedSkips.includes(name));
  const repeated = named(attempts.filter(({ isRepeated }) => isRepeated));
  return [
    ...(results.error === undefined ? [] : [results.error]),
    ...(results.scope === 'quick' ? ['quick gate only'] : []),
    ...(skipped.length > 0 ? [`partial: skipped ${skipped.join(', ')}`] : []),
    ...(refused.length > 0 ? [`in CI, a skip needs --allow-skip NAME: ${refused.join(', ')}`] : []),
    ...(repeated.length > 0 ? [`repeated once: ${repeated.join(', ')}`] : []),
  ];
}

/** Like `PASS (partial: skipped disk-full)`. */
export function verdictLineOf(gate: Gate): string {
  const remarks = remarksOf(gate).join('; ');
  return `${gate.results.verdict.toUpperCase()}${remarks === '' ? '' : ` (${remarks})`}`;
}

/** Counts the scenarios that passed. If some share the verdict of a run that did not pass, it counts checks instead. */
export function totalOf({ results: { nodes, backend, seed, tookMs }, attempts, plannedCount }: Gate): string {
  const counted = attempts.filter(({ isRepeated, isReplay }) => !isRepeated && !isReplay);
  const verdicts = counted.flatMap(verdictsIn);
  const cluster = `${nodes} ${backend === 'simulated' ? 'simulated nodes' : backend}`;
  const setting = `${cluster}, seed ${seed}, in ${Math.round(tookMs / 1000)}`;

  const hasSharedVerdict = counted.some(({ verdict, results }) => verdict !== 'pass' && results.chapters);
  if (hasSharedVerdict) {
    const startedCount = verdicts.filter((verdict) => verdict !== 'unsupported').length;
    return `${startedCount} of ${plannedCount} scenarios ran on ${setting} s; checks: ${describeChecks(counted)}`;
  }
  const passedCount = verdicts.filter((verdict) => verdict === 'pass').length;
  return `${passedCount} of ${plannedCount} scenarios passed on ${setting} s`;
}

/** For example `24 held, 1 failed, 0 undecided`. A checker that judged several runs counts once, with its worst. */
export function describeChecks(attempts: readonly Attempt[]): string {
  const checks = attempts.flatMap(({ results }) => results.checks);
  const counts = { pass: 0, fail: 0, unknown: 0 };
  for (const results of Map.groupBy(checks, ({ checker }) => checker).values()) {
    const worst = WORST_CHECK_FIRST.find((verdict) => results.some((result) => result.verdict === verdict));
    counts[worst ?? 'unknown'] += 1;
  }
  return `${counts.pass} held, ${counts.fail} failed, ${counts.unknown} undecided`;
}

function matrixOf(gate: Gate): Table {
  const {
    attempts,
    target: { properties, promises = {} },
  } = gate;
  const shown = properties.filter(
    (id) => id in promises || attempts.some((one) => signOf([one], id, gate) !== 'none'),
  );
  const head = shown.map((id) => ({ text: id, means: meaningOf(id, gate) }));
  const counted = attempts.filter(({ isRepeated }) => !isRepeated);
  const signsOf = (those: readonly Attempt[]): readonly Cell[] =>
    shown.map((id) => SIGNS[signOf(those, id, gate)]);
  const row = (name: Cell, verdict: Verdict | null, signs: readonly Cell[], ms: number): readonly Cell[] => [
    name,
    verdict === null ? NOT_IMPLICATED : { text: VERDICTS[verdict], tone: toneOf(verdict) },
    ...shown.map((_, i) => signs[i] ?? { text: '' }),
    { text: `${Math.round(ms / 1000)} s` },
  ];
  const hasTotal = counted.length > 1 && Object.keys(promises).length > 0;
  return {
    title: 'What each scenario has shown',
    note: '✓ held, ◐ held but checked only in part, ✕ broken, ? undecided, ! broken as known, · not tested',
    head: [...cells('scenario', 'verdict'), ...head, { text: 'took' }],
    rows: [
      ...attempts.flatMap((one) => [
        row(nameOf(one), one.verdict, signsOf([one]), one.results.tookMs),
        ...(one.results.chapters ?? []).map(({ name, from, to }, i) =>
          row({ text: `– ${name}`, run: one, chapter: name }, verdictsIn(one)[i] ?? null, [], to - from),
        ),
      ]),
      ...(hasTotal
        ? [row({ text: 'all' }, gate.results.verdict, signsOf(counted), gate.results.tookMs)]
        : []),
    ],
  };
}

/** Of each scenario in the run. null: the run has failed, but nothing points to this chapter. */
function verdictsIn({ results, verdict }: Attempt): readonly (Verdict | null)[] {
  if (results.chapters === undefined) return [verdict];
  const failed = failedChapters(results);
  return scenariosIn(results).map(({ name, isSkipped }) => {
    if (isSkipped) return 'unsupported';
    if (verdict !== 'fail') return verdict;
    return failed.includes(name) ? 'fail' : null;
  });
}

function skipsOf(attempts: readonly Attempt[]): readonly { readonly name: string; readonly why: string }[] {
  return attempts.flatMap(({ results, reasons, isRepeated }) => {
    if (isRepeated) return [];
    if (results.verdict === 'unsupported') return [{ name: results.scenario, why: reasons[0] ?? '' }];
    return (results.chapters ?? []).flatMap(({ name, skipped: why }) =>
      why === undefined ? [] : { name, why },
    );
  });
}

/** A check that held says nothing if the faults of its run are not proven. */
function signOf(attempts: readonly Attempt[], id: string, gate: Gate): Sign {
  const signs = attempts.flatMap(({ results, breaks }) =>
    results.checks
      .filter((check) => isAbout(check, id))
      .map(({ checker, verdict }): Sign => {
        if (verdict === 'fail') return breaks.includes(checker) ? 'known' : 'fail';
        return results.unproven === null ? verdict : 'unknown';
      }),
  );
  if (signs.length > 0 && uncheckedOf(attempts, id, gate).length > 0) signs.push('partial');
  return (Object.keys(SIGNS) as Sign[]).find((sign) => signs.includes(sign)) ?? 'none';
}

/** The parts of a promise that these runs have not checked: claims of the gate's other checkers, and its known gap. */
function uncheckedOf(
  attempts: readonly Attempt[],
  id: string,
  { checkers, target }: Gate,
): readonly string[] {
  const checks = attempts.flatMap(({ results }) => results.checks).filter((check) => isAbout(check, id));
  const missing = checkers.filter(
    ({ name, promises }) => promises?.includes(id) && !checks.some(({ checker }) => checker === name),
  );
  return [...new Set(missing.map(({ claim }) => claim)), ...[target.promises?.[id]?.gap ?? []].flat()];
}

function gapsOf(gate: Gate, counted: readonly Attempt[]): Table {
  const { results, target } = gate;
  const isDecided = (id: string): boolean =>
    counted.some((one) => !['none', 'unknown'].includes(signOf([one], id, gate)));
  return {
    title: 'Not covered',
    head: cells('what', 'why'),
    rows: [
      ...target.properties.flatMap((id) =>
        isDecided(id)
          ? uncheckedOf(counted, id, gate).map((part) => cells(id, part))
          : [cells(id, `${meaningOf(id, gate)}: no scenario has decided this`)],
      ),
      ...skipsOf(counted).map(({ name, why }) => cells(name, why)),
      ...(results.notRun.length > 0 ? [cells('not run', results.notRun.join(', '))] : []),
    ],
  };
}

function exceptionsOf(counted: readonly Attempt[]): Table {
  return {
    title: 'Exceptions',
    head: cells('scenario', 'checker', 'why'),
    rows: counted.flatMap((one) => {
      const { exceptions = [] } = one.results;
      return [
        ...exceptions.map(({ checker, reason }) => [nameOf(one), ...cells(checker, reason)]),
        ...one.breaks.map((checker) => [
          nameOf(one),
          ...cells(checker, 'known to break here, and must break'),
        ]),
      ];
    }),
  };
}

function reasonsOf({ attempts }: Gate): Table {
  return {
    title: 'Why runs did not pass',
    head: cells('scenario', 'why'),
    rows: attempts
      .filter(({ verdict }) => verdict !== 'unsupported')
      .flatMap((one) => one.reasons.slice(0, REASONS_SHOWN).map((text) => [nameOf(one), { text }])),
  };
}

/** Recoveries without a budget get a row too, because the slowest recovery of a gate is often among them. */
function timesOf({ results, target: { budgetsDescription } }: Gate, counted: readonly Attempt[]): Table {
  const all = counted
    .flatMap((one) => one.results.measurements)
    .filter(({ what, budgetMs }) => budgetMs !== null || isRecovery(what))
    .map(({ what, ms, budgetMs }) => ({ what: getSeriesName(what), ms: ms ?? Infinity, budgetMs }));
  const shown = (ms: number): string => (Number.isFinite(ms) ? `${Math.round(ms)} ms` : 'never');
  const kinds = Map.groupBy(all, ({ what, budgetMs }) => `${what} ${budgetMs}`);
  return {
    title: 'Measured times and budgets',
    ...(budgetsDescription !== undefined && results.backend !== 'simulated' && { note: budgetsDescription }),
    head: cells('what', 'median', 'slowest', 'budget', 'met'),
    rows: Array.from(kinds.values(), (samples) => {
      const { what = '', budgetMs = null } = samples[0] ?? {};
      const times = samples.map(({ ms }) => ms);
      const measured = cells(what, shown(quantile(times, 0.5)), shown(Math.max(...times)));
      if (budgetMs === null) return [...measured, ...cells('no budget', '')];
      const met = times.filter((ms) => ms <= budgetMs).length;
      return [
        ...measured,
        { text: shown(budgetMs) },
        { text: `${met}/${times.length}`, tone: met === times.length ? 'good' : 'unsure' },
      ];
    }),
  };
}

function meaningOf(id: string, { attempts, target }: Gate): string {
  const promise = target.promises?.[id];
  if (promise !== undefined) return promise.says;
  for (const { results } of attempts) {
    const check = results.checks.find((one) => isAbout(one, id));
    if (check !== undefined) return check.claim;
  }
  return 'not checked';
}

function isAbout({ checker, promises = [] }: Results['checks'][number], id: string): boolean {
  return checker === id || promises.some((promise) => promise === id);
}

function nameOf(attempt: Attempt): Cell {
  const name = attempt.results.scenario;
  return { text: attempt.isRepeated ? `${name}, first attempt` : name, run: attempt };
}

function toneOf(verdict: Verdict): Tone {
  return verdict === 'pass' ? 'good' : verdict === 'fail' ? 'bad' : 'unsure';
}

function cells(...texts: readonly string[]): readonly Cell[] {
  return texts.map((text) => ({ text }));
}
