import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { sampleProofs, sampleResults, sampleTimeline } from '../../test/support/sample-results.ts';
import { renderRunReport } from './run-report.ts';
import { createOutcomeLane } from '../../core/lane.ts';
import { TimelineBuilder } from '../timeline.ts';
import { volume } from '../../test/support/volume.ts';

const HOSTILE = `"'></title></style></script><script>alert(1)</script><img src=x onerror=alert(1)>&\u202e\u0000\ud800`;

describe('report.html', () => {
  it('needs nothing from the network and lets no other script run', () => {
    const text = report();
    expect(text).toContain(`default-src 'none'`);
    expect(text.match(/<script/g)).toHaveLength(1);
    expect(text).not.toMatch(/\b(src|href)=|url\(|@import|https?:[/]/);
  });

  it('lets its own script run', () => {
    const text = renderRunReport({
      results: sampleResults(),
      evidence: { version: 1, proofs: [] },
      timeline: sampleTimeline(),
    });
    const script = /<script>([^]*?)<\/script>/.exec(text)?.[1] ?? '';
    expect(text).toContain(`'sha256-${createHash('sha256').update(script).digest('base64')}'`);
  });

  it('shows how the nodes of a target file answered, and what was not checked', () => {
    const drawn = new TimelineBuilder(['db'], [{ lanes: [createOutcomeLane('adapter.add')] }]);
    for (const [op, type] of [
      [1, 'ok'],
      [2, 'info'],
    ] as const) {
      const about = { process: op, f: 'adapter.add', node: 'db', time: 100 * op };
      drawn.add({ ...about, type: 'invoke', value: { key: 'k', value: 'k' } });
      drawn.add({ ...about, type, value: type === 'ok' ? {} : null });
    }
    const exceptions = [{ checker: 'availability', reason: 'no node runs' }];
    const text = renderRunReport({
      results: { ...sampleResults(), target: 'shop', exceptions },
      evidence: { version: 1, proofs: [] },
      timeline: drawn.build(),
    });
    expect(text).toMatch(/class="c-green".*class="c-red".*availability.*not checked.*no node runs/s);
    expect(text).toContain('shop ·');
    expect(text).not.toMatch(/Lattice|Merkle|readable/);
  });

  it("shows the stack frame of a node's first error", () => {
    const firstError = { text: 'Error: lost', at: 1, times: 1, frame: 'pay (/app/cart.js:3:9)' };
    const nodes = [{ node: 'api', isVictim: false, deaths: 0, firstError, lines: [] }];
    const text = renderRunReport({
      results: { ...sampleResults(), diagnosis: { nodes, links: [], failedCalls: [] } },
      evidence: { version: 1, proofs: [] },
      timeline: sampleTimeline(),
    });
    expect(text).toContain('at pay (/app/cart.js:3:9)');
  });

  it('draws a fault on a node that no client uses', () => {
    const bands = [{ from: 1, to: 2, label: 'killed', nodes: ['worker'] }];
    const timeline = { ...sampleTimeline(), bands };
    const text = renderRunReport({
      results: sampleResults(),
      evidence: { version: 1, proofs: [] },
      timeline,
    });
    expect(text).toMatch(/class="band"[^]*?<\/title>\s*<rect[^]*>worker<\/text>/);
  });

  it('shows the verdict before anything else, and why', () => {
    const text = report();
    expect(text.indexOf('class="verdict v-fail"')).toBeLessThan(text.indexOf('<section'));
    expect(text).toContain('no acknowledged write is lost: 1 against it');
  });

  it('leads from a violation to its moment', () => {
    expect(report()).toContain(
      'data-at="2000">node2 has a delete of fact/node1/00000001 that no client made</button>',
    );
  });

  it('says in both languages what it can, and the rest as it was said', () => {
    const text = report();
    expect(text).toContain('<span lang="pt-BR">nenhuma escrita confirmada se perde</span>');
    expect(text).toContain('<td>a claim that nobody has translated</td>');
  });

  it('says never where something never happened', () => {
    expect(report()).toContain('<td class="number">–</td>');
  });

  it('cannot be injected into by a name, a value or an error', () => {
    const text = hostileReport(HOSTILE);
    expect(tagsOf(text)).toEqual(tagsOf(hostileReport('harmless')));
    expect(text.isWellFormed()).toBe(true);
    expect(text).not.toContain('\u202e');
  });

  it('has the same tags and attributes whatever text is in it', async () => {
    const expected = tagsOf(hostileReport('harmless'));
    const breaking = fc.string({
      unit: fc.constantFrom('<', '>', '"', "'", '&', '/', '`', '=', 'a', ' ', '\n', '{}'),
      minLength: 1,
    });
    await fc.assert(
      fc.property(breaking, (text) => {
        expect(tagsOf(hostileReport(`x${text}`))).toEqual(expected);
      }),
      { numRuns: volume(15, 60) },
    );
  });

  it('is empty, not broken, where nothing happened', () => {
    const results = { ...sampleResults(), nodes: [], measurements: [], checks: [] };
    const timeline = { from: 0, to: 1, strips: [], budgetMs: 100, bands: [], marks: [], writes: [] };
    expect(renderRunReport({ results, evidence: { version: 1, proofs: [] }, timeline })).not.toMatch(
      /NaN|undefined|Infinity/,
    );
  });
});

it('shows the limit that applied to a measured time', () => {
  const measurements = [{ what: 'failover', from: 0, ms: 1_700, budgetMs: 1_500, limitMs: 4_500, round: 0 }];
  const results = { ...sampleResults(), measurements };

  const page = renderRunReport({ results, evidence: { version: 1, proofs: [] }, timeline: sampleTimeline() });

  expect(page).toMatch(/≤ 1500 ms<\/td>\s*<td class="number">≤ 4500 ms/);
});

function report(): string {
  const text = renderRunReport({
    results: sampleResults(),
    evidence: { version: 1, proofs: sampleProofs() },
    timeline: sampleTimeline(),
  });
  // White space between elements is layout of the source.
  return text.replaceAll(/>\s+/g, '>').replaceAll(/\s+</g, '<');
}

/** Every text of a run replaced by this one. */
function hostileReport(text: string): string {
  const results = sampleResults();
  const timeline = sampleTimeline();
  return renderRunReport({
    results: {
      ...results,
      scenario: text,
      says: text,
      runId: text,
      reasons: [text],
      measurements: results.measurements.map((one) => ({ ...one, what: text })),
      checks: results.checks.map((one) => ({
        ...one,
        claim: text,
        detail: text,
        violations: [{ what: text, at: 5, node: text }],
      })),
      cleanUp: { leftovers: [text], removed: 0 },
      environment: {
        ...results.environment,
        commit: text,
        cpu: text,
        kernel: text,
        engine: text,
        images: [{ name: text, id: text, source: text }],
      },
    },
    evidence: {
      version: 1,
      proofs: sampleProofs().map((proof) => ({
        ...proof,
        what: text,
        evidence: {
          ...proof.evidence,
          checks: proof.evidence.checks.map((one) => ({ ...one, claim: text })),
        },
      })),
    },
    timeline: {
      ...timeline,
      strips: timeline.strips.map(() => ({
        node: text,
        lane: {
          name: text,
          description: text,
          legend: { up: { colour: 'green', meaning: text.slice(0, 20) } },
        },
        changes: [
          { at: 0, state: 'up' },
          { at: 9_000, state: text },
        ],
      })),
      bands: timeline.bands.map((band) => ({ ...band, label: text, nodes: [text] })),
      marks: timeline.marks.map((mark) => ({ ...mark, label: text })),
      writes: timeline.writes.map((write) => ({ ...write, key: text })),
    },
  });
}

/**
 * Names of all elements in their order, with the names of their attributes; positions move with the length of a label.
 */
function tagsOf(text: string): readonly string[] {
  return [...text.matchAll(/<(\/?[a-z0-9!]+)((?:\s+[a-z-]+(?:="[^"]*")?)*)\s*\/?>/gi)].map(
    ([, name = '', attributes = '']) =>
      `${name} ${[...attributes.matchAll(/([a-z-]+)=/g)].map(([, key]) => key).join(' ')}`,
  );
}
