import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { sampleResults } from '../chaos/test/support/sample-results.ts';
import { ANY_TARGET } from '../chaos/compose/schema.ts';
import { modeAfterCut, RECOVERY } from './budgets.ts';
import { Verdict } from '../chaos/core/verdict.ts';
import { remarksOf, tablesOf, totalOf } from '../chaos/report/gate.ts';
import type { Attempt, Gate } from '../chaos/core/run/results.ts';
import { claimsOf } from '../chaos/core/scenario/file.ts';
import { inPortuguese } from '../chaos/report/translation.ts';
import { listCheckers } from '../chaos/core/run/judgement.ts';
import { PORTUGUESE } from '../chaos/report/portuguese.ts';
import { CUT_LABELS, LATTICE_FAULTS } from './faults/index.ts';
import { SCENARIOS } from './scenarios/index.ts';
import { LATTICE } from './target.ts';

const { translations = {}, properties } = LATTICE;
const HYPOTHESES = Array.from(SCENARIOS.values(), ({ says }) => says);

it('translates every claim and scenario of the lattice', () => {
  const claims = Object.fromEntries(Object.keys(claimsOf(LATTICE)).map((name) => [name, true] as const));
  const texts = [
    ...listCheckers(LATTICE, { claims, exceptions: {} }).map(({ claim }) => claim),
    ...HYPOTHESES,
  ];
  expect(texts.filter((text) => inPortuguese(text, translations) === text)).toEqual([]);
});

it('translates the claims of any target without the lattice', () => {
  const all = Object.fromEntries(Object.keys(claimsOf(ANY_TARGET)).map((name) => [name, 1]));
  const claims = listCheckers(ANY_TARGET, { claims: all, exceptions: {} }).map(({ claim }) => claim);
  expect(claims.filter((text) => inPortuguese(text) === text)).toEqual([]);
});

it("translates the faults' labels", () => {
  const labels = LATTICE_FAULTS.flatMap(({ name, label = name }) => (typeof label === 'string' ? label : []));
  const texts = [...Object.values(CUT_LABELS), 'partition', ...labels];
  expect(texts.filter((text) => inPortuguese(text, translations) === text)).toEqual([]);
});

it("translates every label of the gate's tables", () => {
  const texts = [true, false]
    .map(gateOf)
    .flatMap((gate) => [
      totalOf(gate),
      ...remarksOf(gate),
      ...tablesOf(gate).flatMap(({ title, note = [], head, rows }) =>
        [title, note, ...[head, ...rows].flat().flatMap(({ text, means = [] }) => [text, means])].flat(),
      ),
    ]);
  const labels = texts.filter((text) => /[a-z]{3}|[A-Z]{3}/.test(text));
  expect(labels).toContain('a node cut off → sync_mode HTTP');
  expect(labels.filter((text) => inPortuguese(text, translations) === text)).toEqual([]);
});

it('translates the parts of a text that vary', () => {
  expect(inPortuguese('a node cut off → sync_mode HTTP', translations)).toBe(
    'um nó isolado → sync_mode HTTP',
  );
});

it('has no translation of a text that the lab does not have', () => {
  const root = fileURLToPath(new URL('..', import.meta.url));
  const files = globSync('{chaos,gate}/**/*.ts', { cwd: root, exclude: ['*/test'] }).filter(
    (file) => !/(portuguese|\.test)\.ts$/.test(file),
  );
  const source = [...files.map((file) => readFileSync(path.join(root, file), 'utf8')), ...HYPOTHESES].join();
  const isUsed = (text: string): boolean => text.split(/ ?\{\w+\} ?/).every((part) => source.includes(part));
  expect(Object.keys({ ...PORTUGUESE, ...translations }).filter((text) => !isUsed(text))).toEqual([]);
});

/** A gate with every verdict and every table. Its names and reasons are single letters, to tell them from labels. */
function gateOf(isDecided: boolean): Gate {
  const sample = sampleResults();
  const check = { checker: 'c', claim: 'c', verdict: 'pass', detail: '', violations: [] } as const;
  const results = {
    ...sample,
    scenario: 's',
    ...(isDecided && { chapters: [{ name: 's', says: '', from: 0, to: 1 }] }),
    checks: isDecided ? [{ ...check, promises: properties }] : [],
    measurements: [
      { what: RECOVERY, from: 0, ms: null, budgetMs: null, round: 0 },
      { what: modeAfterCut('node1', 'HTTP'), from: 0, ms: 1, budgetMs: 2, round: 0 },
    ],
  };
  const run = { results, proofs: [], directory: '', breaks: ['c'], reasons: ['r'] };
  const attempts = Verdict.options.map((verdict): Attempt => ({
    ...run,
    verdict,
    isRepeated: verdict === 'inconclusive',
  }));
  return {
    results: { ...sample, gateId: 'g', scope: 'quick', nodes: 3, runs: [], allowedSkips: [], notRun: ['s'] },
    attempts,
    plannedCount: attempts.length,
    target: { ...LATTICE, properties: [...properties, 'x'] },
    checkers: [],
    directory: '',
  };
}
