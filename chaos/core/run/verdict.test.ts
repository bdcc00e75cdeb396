import { EXIT_CODES } from '../verdict.ts';
import { computeRunVerdict, combineVerdicts } from './verdict.ts';
import type { RunFindings } from './verdict.ts';
import { createAbort } from './abort.ts';

const good: RunFindings = {
  checks: [{ checker: 'well', claim: 'all is well', verdict: 'pass', detail: '', violations: [] }],
  proofs: [
    {
      what: 'the cut bites',
      at: 1,
      evidence: { ok: true, checks: [{ claim: 'packets', holds: true }], dropped: 3, droppedBytes: 180 },
    },
  ],
  aborts: [],
  leftovers: [],
  faultCount: 0,
  interrupted: false,
};
const broken: RunFindings['checks'] = [
  {
    checker: 'lost',
    claim: 'nothing is lost',
    verdict: 'fail',
    detail: '1 lost',
    violations: [{ what: 'k', at: 1, node: 'a' }],
  },
];
const unproven: RunFindings['proofs'] = [
  {
    what: 'the cut bites',
    at: 1,
    evidence: { ok: false, checks: [{ claim: 'packets', holds: false }], dropped: 0, droppedBytes: 0 },
  },
];
/** Nothing speaks against it, and nothing for it. */
const empty: RunFindings['proofs'] = [
  { what: 'the cut bites', at: 1, evidence: { ok: true, checks: [], dropped: 0, droppedBytes: 0 } },
];

describe('the verdict', () => {
  it.each([
    ['pass', {}],
    ['fail', { checks: broken }],
    ['fail', { checks: broken, proofs: unproven }],
    ['inconclusive', { proofs: unproven }],
    ['inconclusive', { checks: [] }],
    ['pass', { faultCount: 1, proofs: [...good.proofs, ...good.proofs] }],
    ['inconclusive', { faultCount: 1, proofs: [] }],
    ['inconclusive', { faultCount: 1 }],
    ['inconclusive', { faultCount: 2, proofs: [...good.proofs, ...good.proofs] }],
    ['inconclusive', { proofs: empty }],
    [
      'inconclusive',
      { checks: [{ checker: 'x', claim: 'x', verdict: 'unknown', detail: 'too little', violations: [] }] },
    ],
    ['inconclusive', { aborts: [createAbort('inconclusive', 'a rule could not be lifted')] }],
    ['unsupported', { checks: [], proofs: [], aborts: [createAbort('unsupported', 'no disk to fill')] }],
    ['fail', { checks: broken, aborts: [createAbort('unsupported', 'no disk to fill')] }],
    ['error', { aborts: [createAbort('harness', 'no disk')] }],
    ['error', { leftovers: ['container x'] }],
    ['interrupted', { interrupted: true, checks: [] }],
  ] satisfies readonly (readonly [string, Partial<RunFindings>])[])('is %s for %j', (verdict, change) => {
    const found = computeRunVerdict({ ...good, ...change });
    expect(found.verdict).toBe(verdict);
    expect(found.reasons.length > 0).toBe(verdict !== 'pass' && verdict !== 'interrupted');
  });

  it('names the broken claims of an interrupted run', () => {
    const { reasons } = computeRunVerdict({ ...good, checks: broken, interrupted: true });
    expect(JSON.stringify(reasons)).toContain('nothing is lost');
  });

  it('is green in one case only', () => {
    expect(Object.entries(EXIT_CODES).filter(([, code]) => code === 0)).toEqual([['pass', 0]]);
  });
});

describe('the verdict of several runs', () => {
  it.each([
    ['pass', ['pass', 'pass']],
    ['inconclusive', ['pass', 'inconclusive']],
    ['fail', ['inconclusive', 'fail', 'pass']],
    ['error', ['fail', 'error']],
    ['pass', ['pass', 'unsupported']],
    ['inconclusive', ['unsupported', 'pass', 'unsupported']],
    ['fail', ['unsupported', 'fail', 'unsupported']],
    ['inconclusive', ['unsupported']],
    ['inconclusive', []],
  ] as const)('is %s for %j', (worst, verdicts) => {
    expect(combineVerdicts(verdicts)).toBe(worst);
  });
});
