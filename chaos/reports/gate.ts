/**
 * What a gate has shown, as a few tables: promise × scenario, what is not covered, exceptions, and times. They follow
 * from the checkers' verdicts. The terminal, the page and the summary of a CI job all show these same tables.
 */
import { quantile } from '../checkers/quantile.ts';
import { english, say } from '../kernel/messages/message.ts';
import type { Localized } from '../kernel/messages/message.ts';
import { PromiseId } from '../kernel/promises.ts';
import type { Verdict } from '../kernel/verdict.ts';
import { Phrasebook } from './phrasebook.ts';
import { whyUnproven } from './results.ts';
import type { GateResults, Results, Run } from './results.ts';

/** One run of one scenario of a gate. */
export interface Attempt extends Run {
  /** checkers that are known to fail */
  readonly breaks: readonly string[];
  /** how it counts for the gate: with `breaks`, it passes if exactly these failed */
  readonly verdict: Verdict;
  readonly reasons: readonly Localized[];
  /** it was inconclusive, and the next attempt counts instead */
  readonly isRepeated: boolean;
}

export interface Gate {
  readonly results: GateResults;
  readonly attempts: readonly Attempt[];
  /** promises, or the names of checkers */
  readonly properties: readonly string[];
  readonly directory: string;
}

type Tone = 'good' | 'bad' | 'unsure';

export interface Cell {
  readonly text: Localized;
  readonly tone?: Tone;
  /** what an abbreviation stands for */
  readonly means?: Localized;
  /** the run that it is about */
  readonly run?: Run;
}

export interface Table {
  readonly title: Localized;
  readonly note?: Localized;
  readonly head: readonly Cell[];
  readonly rows: readonly (readonly Cell[])[];
}

/** A cell shows the first of these that any of its checks gave. */
const SIGNS = {
  fail: { text: '✕', tone: 'bad' },
  unknown: { text: '?', tone: 'unsure' },
  known: { text: '!', tone: 'unsure' },
  pass: { text: '✓', tone: 'good' },
  none: { text: '·' },
} as const satisfies Record<string, Cell>;
type Sign = keyof typeof SIGNS;

const REASONS_SHOWN = 3;

/** @returns only tables that have rows */
export function tablesOf(gate: Gate): readonly Table[] {
  const counted = gate.attempts.filter(({ isRepeated }) => !isRepeated);
  const tables = [
    matrixOf(gate),
    gapsOf(gate, counted),
    exceptionsOf(counted),
    reasonsOf(gate),
    timesOf(gate, counted),
  ];
  return tables.filter(({ rows }) => rows.length > 0);
}

/** What the verdict alone would hide: skipped scenarios, and repeated ones. */
export function remarksOf({ results, attempts }: Gate): readonly Localized[] {
  const named = (those: readonly Attempt[]): readonly string[] => those.map((one) => one.results.scenario);
  const skipped = named(attempts.filter(({ verdict }) => verdict === 'unsupported'));
  const refused = skipped.filter((name) => !results.allowedSkips.includes(name));
  const repeated = named(attempts.filter(({ isRepeated }) => isRepeated));
  return [
    ...(skipped.length > 0 ? [say('gate.partial', { names: skipped.join(', ') })] : []),
    ...(refused.length > 0 ? [say('gate.allow', { names: refused.join(', ') })] : []),
    ...(repeated.length > 0 ? [say('gate.repeated', { names: repeated.join(', ') })] : []),
  ];
}

/** Like `PASS (partial: skipped disk-full)`. */
export function verdictLineOf(gate: Gate): string {
  const remarks = remarksOf(gate).map(english).join('; ');
  return `${gate.results.verdict.toUpperCase()}${remarks === '' ? '' : ` (${remarks})`}`;
}

export function totalOf({ results: { nodes, backend, seed, tookMs }, attempts }: Gate): Localized {
  const counted = attempts.filter(({ isRepeated }) => !isRepeated);
  const passed = counted.filter(({ verdict }) => verdict === 'pass').length;
  const seconds = Math.round(tookMs / 1000);
  return say('gate.total', {
    passed,
    all: counted.length,
    nodes,
    backend: say(`backend.${backend}`),
    seed,
    seconds,
  });
}

function matrixOf({ attempts, properties }: Gate): Table {
  const shown = properties.filter(
    (id) => PromiseId.safeParse(id).success || attempts.some((one) => signOf(one, id) !== 'none'),
  );
  const head = shown.map((id) => ({ text: id, means: meaningOf(id, attempts) }));
  return {
    title: say('gate.matrix'),
    note: say('gate.signs'),
    head: [...cells(say('gate.scenario'), say('gate.verdict')), ...head, { text: say('gate.took') }],
    rows: attempts.map((one) => [
      nameOf(one),
      { text: say(`verdict.${one.verdict}`), tone: toneOf(one.verdict) },
      ...shown.map((id) => SIGNS[signOf(one, id)]),
      { text: `${Math.round(one.results.tookMs / 1000)} s` },
    ]),
  };
}

/** A check that held says nothing if the faults of its run are not proven. */
function signOf({ results, breaks }: Attempt, id: string): Sign {
  const checks = results.checks.filter((check) => isAbout(check, id));
  const signs = checks.map(({ checker, verdict }): Sign => {
    if (verdict === 'fail') return breaks.includes(checker) ? 'known' : 'fail';
    return whyUnproven(results) === null ? verdict : 'unknown';
  });
  return (Object.keys(SIGNS) as Sign[]).find((sign) => signs.includes(sign)) ?? 'none';
}

/** The lattice's gate tests only a part of these promises. */
const WITH_GAPS = ['P1', 'P6', 'P9', 'P10'] as const;

function gapsOf({ properties, results }: Gate, counted: readonly Attempt[]): Table {
  const isDecided = (id: string): boolean =>
    counted.some((one) => !['none', 'unknown'].includes(signOf(one, id)));
  const undecided = properties.filter((id) => !isDecided(id));
  const skipped = counted.filter(({ verdict }) => verdict === 'unsupported');
  return {
    title: say('gate.not-covered'),
    head: cells(say('gate.what'), say('gate.why')),
    rows: [
      ...undecided.map((id) => cells(id, say('gate.undecided', { what: meaningOf(id, counted) }))),
      ...WITH_GAPS.filter((id) => properties.includes(id) && isDecided(id)).map((id) =>
        cells(id, say(`gate.gap-${id}`)),
      ),
      ...skipped.map((one) => [nameOf(one), { text: one.reasons[0] ?? '' }]),
      ...(results.notRun.length > 0 ? [cells(say('gate.not-run'), results.notRun.join(', '))] : []),
    ],
  };
}

function exceptionsOf(counted: readonly Attempt[]): Table {
  return {
    title: say('gate.exceptions'),
    head: cells(say('gate.scenario'), say('gate.checker'), say('gate.why')),
    rows: counted.flatMap((one) => {
      const { exceptions = [], messages } = one.results;
      const book = new Phrasebook(messages);
      return [
        ...exceptions.map(({ checker, reason }) => [nameOf(one), ...cells(checker, book.read(reason))]),
        ...one.breaks.map((checker) => [nameOf(one), ...cells(checker, say('gate.known'))]),
      ];
    }),
  };
}

function reasonsOf({ attempts }: Gate): Table {
  return {
    title: say('gate.reasons'),
    head: cells(say('gate.scenario'), say('gate.why')),
    rows: attempts
      .filter(({ verdict }) => verdict !== 'unsupported')
      .flatMap((one) => one.reasons.slice(0, REASONS_SHOWN).map((text) => [nameOf(one), { text }])),
  };
}

/** Recoveries without a budget get a row too, because the slowest recovery of a gate is often among them. */
function timesOf({ results }: Gate, counted: readonly Attempt[]): Table {
  const all = counted.flatMap(({ results: { measurements, messages } }) => {
    const book = new Phrasebook(messages);
    return measurements
      .map(({ what, ms, budgetMs }) => ({
        what: withoutNames(book.read(what)),
        ms: ms ?? Infinity,
        budgetMs,
      }))
      .filter(({ what, budgetMs }) => budgetMs !== null || isRecovery(what));
  });
  const shown = (ms: number): Localized => (Number.isFinite(ms) ? `${Math.round(ms)} ms` : say('gate.never'));
  const kinds = Map.groupBy(all, ({ what, budgetMs }) => `${english(what)} ${budgetMs}`);
  return {
    title: say('gate.times'),
    ...(results.target === undefined && results.backend !== 'simulated' && { note: say('gate.budgets') }),
    head: cells(
      say('gate.what'),
      say('gate.median'),
      say('gate.slowest'),
      say('gate.budget'),
      say('gate.met'),
    ),
    rows: Array.from(kinds.values(), (samples) => {
      const { what = '', budgetMs = null } = samples[0] ?? {};
      const times = samples.map(({ ms }) => ms);
      const measured = cells(what, shown(quantile(times, 0.5)), shown(Math.max(...times)));
      if (budgetMs === null) return [...measured, ...cells(say('gate.no-budget'), '')];
      const met = times.filter((ms) => ms <= budgetMs).length;
      return [
        ...measured,
        { text: shown(budgetMs) },
        { text: `${met}/${times.length}`, tone: met === times.length ? 'good' : 'unsure' },
      ];
    }),
  };
}

function isRecovery(what: Localized): boolean {
  return typeof what !== 'string' && what.code === 'measured.recovered';
}

/** The same measurement on another node, or after another fault, is one more sample of it. */
function withoutNames(what: Localized): Localized {
  return typeof what === 'string'
    ? what
    : { ...what, params: { ...what.params, node: say('gate.a-node'), id: 'N' } };
}

function meaningOf(id: string, attempts: readonly Attempt[]): Localized {
  const promise = PromiseId.safeParse(id).data;
  if (promise !== undefined) return say(`promise.${promise}`);
  for (const { results } of attempts) {
    const check = results.checks.find((one) => isAbout(one, id));
    if (check !== undefined) return new Phrasebook(results.messages).read(check.claim);
  }
  return say('gate.unclaimed');
}

function isAbout({ checker, promises = [] }: Results['checks'][number], id: string): boolean {
  return checker === id || promises.some((promise) => promise === id);
}

function nameOf(attempt: Attempt): Cell {
  const name = attempt.results.scenario;
  return { text: attempt.isRepeated ? say('gate.first-attempt', { name }) : name, run: attempt };
}

function toneOf(verdict: Verdict): Tone {
  return verdict === 'pass' ? 'good' : verdict === 'fail' ? 'bad' : 'unsure';
}

function cells(...texts: readonly Localized[]): readonly Cell[] {
  return texts.map((text) => ({ text }));
}
