/** Results as JUnit XML for CI systems: one suite per run, one case per claim and per check of a fault. */
import type { Gate } from '../core/run/results.ts';
import type { Proof, Results } from '../core/run/results.ts';
import { readAbort } from '../core/run/abort.ts';

export interface Judged {
  readonly results: Results;
  readonly proofs: readonly Proof[];
  /** a second attempt counts instead, so what this one left open is only skipped */
  readonly isRepeated?: boolean;
}

/** Each run as it counts for the gate. A check that is known to fail passes if it has failed. */
export function renderGateJunit({ attempts, results: { allowedSkips, error } }: Gate): string {
  const OTHER = { pass: 'fail', fail: 'pass', unknown: 'unknown' } as const;
  const stop = {
    scenario: 'the gate',
    verdict: 'error',
    checks: [],
    measurements: [],
    reasons: [error ?? ''],
  } as const;
  return renderJunit([
    ...attempts.map(({ results, breaks, verdict, ...more }) => {
      const checks = results.checks.map((check) =>
        breaks.includes(check.checker)
          ? { ...check, claim: `known to break: ${check.claim}`, verdict: OTHER[check.verdict] }
          : check,
      );
      const isRefused = verdict === 'unsupported' && !allowedSkips.includes(results.scenario);
      return { ...more, results: { ...results, checks, verdict: isRefused ? 'inconclusive' : verdict } };
    }),
    ...(error === undefined ? [] : attempts.slice(-1)).map(({ results }) => ({
      results: { ...results, ...stop },
      proofs: [],
    })),
  ]);
}

export function renderJunit(runs: readonly Judged[]): string {
  const suites = runs.map(suiteOf);
  return [
    '<?xml version="1.0" encoding="UTF-8"?>',
    `<testsuites name="aethel chaos"${totals(suites)}>`,
    ...suites.map(({ text }) => text),
    '</testsuites>',
    '',
  ].join('\n');
}

type Outcome = 'passed' | 'failure' | 'error' | 'skipped';

interface Case {
  readonly name: string;
  readonly outcome: Outcome;
  readonly text: string;
}

interface Suite {
  readonly text: string;
  readonly cases: readonly Case[];
  readonly seconds: number;
}

function suiteOf({ results, proofs, isRepeated = false }: Judged): Suite {
  const name = `${results.scenario} on ${results.backend}${isRepeated ? ', first attempt' : ''}`;
  const found = [...results.checks.map(caseOfCheck), ...proofs.flatMap(casesOfProof)];
  const cases = [...found, ...casesOfRun(results, found)].map((one): Case =>
    isRepeated && one.outcome !== 'passed' ? { ...one, outcome: 'skipped' } : one,
  );
  const seconds = results.tookMs / 1000;
  const startedAt = results.startedAt.slice(0, 19);
  const text = [
    `  <testsuite name="${xml(name)}" timestamp="${xml(startedAt)}"${totals([{ cases, seconds }])}>`,
    '    <properties>',
    `      <property name="run" value="${xml(results.runId)}"/>`,
    `      <property name="seed" value="${results.seed}"/>`,
    `      <property name="verdict" value="${results.verdict}"/>`,
    ...results.measurements.map(({ what, ms, round }) => {
      const took = ms === null ? 'never' : `${Math.round(ms)} ms`;
      return `      <property name="${xml(`${what}, round ${round}`)}" value="${took}"/>`;
    }),
    '    </properties>',
    ...cases.map((one) => renderCase(one, name)),
    '  </testsuite>',
  ].join('\n');
  return { text, cases, seconds };
}

function caseOfCheck({ claim, verdict, detail, violations }: Results['checks'][number]): Case {
  const text = [detail, ...violations.map(({ what }) => what)].join('\n');
  const outcomes = { pass: 'passed', fail: 'failure', unknown: 'error' } as const;
  return { name: claim, outcome: outcomes[verdict], text };
}

function casesOfProof({ what, evidence }: Proof): readonly Case[] {
  return evidence.checks.map(({ claim, holds }) => ({
    name: `${what}: ${claim}`,
    outcome: holds ? 'passed' : 'error',
    text: holds ? `${evidence.dropped} dropped` : 'not proven, so the run proves nothing',
  }));
}

/** Adds cases for problems outside of any claim, so that a suite is never greener than its verdict. */
function casesOfRun(results: Results, others: readonly Case[]): readonly Case[] {
  const cases = casesOfLab(results);
  // CI systems accept skipped cases, but a gate may count a skipped scenario as inconclusive.
  const green: readonly Outcome[] = results.verdict === 'inconclusive' ? ['passed', 'skipped'] : ['passed'];
  const isGreen = [...others, ...cases].every(({ outcome }) => green.includes(outcome));
  return isGreen && results.verdict !== 'pass'
    ? [
        ...cases,
        { name: 'the verdict', outcome: 'error', text: [results.verdict, ...results.reasons].join('\n') },
      ]
    : cases;
}

function casesOfLab(results: Results): readonly Case[] {
  const texts = [...results.aborts, ...results.cleanUp.leftovers.map((what) => `left behind: ${what}`)];
  const aborts = texts.map((text): Case => ({
    name: 'the lab',
    outcome: readAbort(text).kind === 'unsupported' ? 'skipped' : 'error',
    text,
  }));
  return results.interrupted
    ? [...aborts, { name: 'the run', outcome: 'skipped', text: 'interrupted' }]
    : aborts;
}

function renderCase({ name, outcome, text }: Case, suite: string): string {
  const open = `    <testcase classname="${xml(suite)}" name="${xml(name)}"`;
  if (outcome === 'passed') return `${open}><system-out>${xml(text)}</system-out></testcase>`;
  const [first = ''] = text.split('\n');
  return `${open}><${outcome} message="${xml(first)}">${xml(text)}</${outcome}></testcase>`;
}

function totals(suites: readonly Pick<Suite, 'cases' | 'seconds'>[]): string {
  const cases = suites.flatMap((suite) => suite.cases);
  const count = (outcome: Outcome): number => cases.filter((one) => one.outcome === outcome).length;
  const seconds = suites.reduce((all, suite) => all + suite.seconds, 0);
  const counts = `failures="${count('failure')}" errors="${count('error')}" skipped="${count('skipped')}"`;
  return ` tests="${cases.length}" ${counts} time="${seconds.toFixed(3)}"`;
}

/** XML 1.0 allows no other control characters, not even escaped. */
const FORBIDDEN = /[^\P{Cc}\t\n\r]|[\ufffe\uffff]/gu;

function xml(text: string): string {
  return text
    .toWellFormed()
    .replaceAll(FORBIDDEN, '\ufffd')
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll('"', '&quot;')
    .replaceAll('\n', '&#10;');
}
