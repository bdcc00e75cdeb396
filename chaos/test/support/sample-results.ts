/** A small finished run, one of everything, for the tests of the reports. */
import type { Proof, RunResults } from '../../core/run/results.ts';
import type { Timeline } from '../../report/timeline.ts';

export function sampleResults(): RunResults {
  return {
    version: 1,
    runId: '20260101-120000-abcd',
    target: 'aethel-lattice',
    scenario: 'p2p-cut',
    says: 'drops the libp2p port of one node',
    backend: 'processes',
    nodes: ['node1', 'node2', 'node3'],
    rounds: 1,
    seed: 7,
    startedAt: '2026-01-01T12:00:00.000Z',
    tookMs: 15_000,
    verdict: 'fail',
    reasons: ['no acknowledged write is lost: 1 against it; 40 acknowledged'],
    unproven: null,
    calls: { ok: 40, fail: 1, info: 2 },
    measurements: [
      { what: 'P2P dropped → sync_mode HTTP', from: 5_000, ms: 989, budgetMs: 1_500, round: 1 },
      { what: 'lifted → back to P2P', from: 9_000, ms: null, budgetMs: 2_000, round: 1 },
      { what: 'first write carried by HTTP, inward', from: 5_000, ms: 380.2, budgetMs: null, round: 1 },
    ],
    checks: [
      {
        checker: 'no-lost-writes',
        claim: 'no acknowledged write is lost',
        verdict: 'fail',
        detail: '1 against it; 40 acknowledged',
        violations: [
          {
            what: 'node2 has a delete of fact/node1/00000001 that no client made',
            at: 12_000,
            node: 'node2',
          },
        ],
      },
      {
        checker: 'mode-honesty',
        claim: 'sync_mode says what carries data',
        verdict: 'pass',
        detail: '12 changes',
        violations: [],
      },
      {
        checker: 'convergence',
        claim: 'a claim that nobody has translated',
        verdict: 'unknown',
        detail: 'nothing was healed',
        violations: [],
      },
    ],
    aborts: [],
    interrupted: false,
    cleanUp: { leftovers: [], removed: 3 },
    environment: {
      commit: '0123456789abcdef0123456789abcdef01234567',
      dirty: false,
      node: 'v24.0.0',
      platform: 'linux x64',
      kernel: 'Linux 6.1',
      cpu: 'a processor',
      cores: 2,
      memoryBytes: 8 * 2 ** 30,
      engine: null,
      images: [],
    },
  };
}

export function sampleProofs(): readonly Proof[] {
  return [
    {
      what: 'round 1: the cut bites',
      at: 5_000,
      evidence: {
        ok: false,
        checks: [
          { claim: 'traffic was kept back', holds: true },
          { claim: 'no other link is touched', holds: false },
        ],
        dropped: 12,
        droppedBytes: 3_400,
      },
    },
  ];
}

export function sampleTimeline(): Timeline {
  const lane = { name: 'mode', legend: { up: { colour: 'green', meaning: 'serves' } } } as const;
  const changes = [
    { at: 0, state: 'up' },
    { at: 5_500, state: 'unlisted' },
  ];
  return {
    from: 0,
    to: 15_000,
    budgetMs: 100,
    strips: ['node1', 'node2', 'node3'].map((node) => ({ node, lane, changes })),
    bands: [{ from: 5_000, to: 10_000, label: 'P2P cut', nodes: ['node2'] }],
    marks: [{ at: 4_000, label: 'steady', node: '' }],
    writes: [
      { key: 'fact/node1/00000001', ackedAt: 2_000, tookMs: null },
      { key: 'fact/node1/00000002', ackedAt: 3_000, tookMs: 12 },
      { key: 'fact/node2/00000003', ackedAt: 6_000, tookMs: 1_400 },
    ],
  };
}
