/** The clients on three simulated nodes: their history passes every checker, and fails it when it is spoiled. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { newDirectory } from '../../../test/support/directory.ts';
import { judge } from '../../../test/support/lab/judge.ts';
import { NODES } from '../../../test/support/lab/small-schedule.ts';
import type { Checker } from '../../core/checker.ts';
import { HistoryLine } from '../../core/history/line.ts';
import type { LineOf } from '../../core/history/line.ts';
import { run } from '../../core/run/run.ts';
import { readOwnScenario } from '../scenarios/index.ts';
import { convergence } from '../checkers/convergence.ts';
import { honestRoot } from '../checkers/honest-root.ts';
import { proofs } from '../checkers/proofs.ts';
import { MODEL_CHECKERS } from '../model/checkers.ts';
import { LATTICE } from '../target.ts';

let lines: readonly HistoryLine[] = [];

beforeAll(async () => {
  const file = path.join(newDirectory(), 'cut.yml');
  writeFileSync(file, '{ name: cut, steps: [{ isolate: first, after: 0ms, for: 3s }] }');
  const { directory } = await run({
    target: LATTICE,
    scenario: readOwnScenario(file),
    backend: 'simulated',
    nodes: NODES.length,
    rounds: 1,
    durationMs: null,
    seed: 1,
    resultsIn: path.dirname(file),
    signal: new AbortController().signal,
    progress: () => {},
  });
  const text = readFileSync(path.join(directory, 'history.jsonl'), 'utf8');
  lines = text
    .trimEnd()
    .split('\n')
    .map((line) => HistoryLine.parse(JSON.parse(line)));
}, 60_000);

describe('the clients', () => {
  it('give every checker enough to pass', () => {
    const checkers = [
      ...MODEL_CHECKERS.filter((one) => one.needsRealNodes !== true),
      honestRoot,
      proofs,
      convergence,
    ];
    expect(checkers.filter((one) => judge(one, lines, NODES).verdict !== 'pass')).toEqual([]);
  });

  it('do not pause for the heal', () => {
    const healedAt = lines.find((line) => line.type === 'mark' && line.mark === 'healed')?.at ?? NaN;
    const isNear = ({ at }: HistoryLine): boolean => at > healedAt && at < healedAt + 500;
    expect(
      lines.some(
        (line) =>
          isNear(line) && line.type === 'invoke' && line.f === 'write' && !line.key.startsWith('fact/'),
      ),
    ).toBe(true);
  });
});

describe('the root', () => {
  it('is verified with tombstones in it', () => {
    const spoil = withEntries((entries) => entries.filter(({ records }) => records[0]?.value !== null));
    expect(detailOf(honestRoot, spoil)).toMatch(/^node2 reports root/);
  });

  it('must be the same in all answers', () => {
    expect(
      detailOf(honestRoot, (line) => (line.type === 'final' ? { ...line, told: ['00'] } : line)),
    ).toMatch(/root 00,/);
  });

  it('covers what the listing shows, and as many keys as the node says', () => {
    expect(
      detailOf(
        honestRoot,
        withEntries((entries) => entries.map((entry) => ({ ...entry, listed: [] }))),
      ),
    ).toMatch(/^node2 lists/);
    expect(detailOf(honestRoot, (line) => (line.type === 'final' ? { ...line, counts: [1] } : line))).toMatch(
      /reports 1 keys/,
    );
  });
});

describe('convergence', () => {
  it('fails if a node has another winner of a conflict', () => {
    const spoil = withEntries((entries) =>
      entries.map((entry) => ({ ...entry, records: entry.records.toReversed() })),
    );
    expect(detailOf(convergence, spoil)).toMatch(/different states/);
  });

  it('fails if the roots differ, unless they were equal before', () => {
    const spoil: Spoil = (line) => (line.type === 'final' ? { ...line, root: line.node } : line);
    expect(detailOf(convergence, spoil)).toBe('pass');
    expect(
      detailOf(convergence, (line) => (line.type === 'mark' ? { ...line, mark: 'recovered' } : spoil(line))),
    ).toMatch(/different states/);
  });
});

describe('a proof', () => {
  it.each<[string, (line: Extract<LineOf<'ok'>, { f: 'prove' }>) => object, RegExp]>([
    [
      'another root',
      ({ proof }) => ({ proof: { ...Object(proof), root: '0'.repeat(64) } }),
      /signature of the root/,
    ],
    ['no records', ({ proof }) => ({ proof: { ...Object(proof), records: [] } }), /the document has 0/],
    ['another signer', () => ({ signer: 'somebody' }), /not by somebody/],
    ['another answer', () => ({ found: { values: ['x'], conflict: false } }), /does not prove/],
  ])('fails with %s', (_, change, text) => {
    expect(
      detailOf(proofs, (line) =>
        line.type === 'ok' && line.f === 'prove' ? { ...line, ...change(line) } : line,
      ),
    ).toMatch(text);
  });
});

type Spoil = (line: HistoryLine) => HistoryLine;
type Entries = LineOf<'entries'>['entries'];

function withEntries(change: (entries: Entries) => Entries): Spoil {
  return (line) =>
    line.type === 'entries' && line.node === 'node2' ? { ...line, entries: change(line.entries) } : line;
}

/** The first violation, or the verdict. */
function detailOf(checker: Checker, spoil: Spoil): string {
  const { verdict, violations } = judge(checker, lines.map(spoil), NODES);
  return violations[0]?.text ?? verdict;
}
