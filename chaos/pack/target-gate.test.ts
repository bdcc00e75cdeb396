import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { GateResults, Run } from '../core/run/results.ts';
import { sampleResults } from '../../test/support/lab/sample-results.ts';
import { runGate } from '../core/run/gate.ts';
import { leaveReports } from '../report/leave.ts';
import { FILES, writeJson } from '../core/run/run-directory.ts';
import type { HistoryLine as Line } from '../core/history/line.ts';
import { checkersOf, Judgement } from '../core/run/judgement.ts';
import { ANY_TARGET } from '../compose/dialect.ts';
import { loadKey } from './key.ts';
import { renderVerified } from './text.ts';
import { verifyPack } from './verify.ts';
import { writePack } from './write.ts';
import { newDirectory } from '../../test/support/directory.ts';

const { startedAt, environment: machine } = sampleResults();
const environment = { ...machine, engine: 'Docker' };

const { jest } = import.meta;
beforeEach(() => {
  jest.replaceProperty(process, 'env', { ...process.env, GITHUB_STEP_SUMMARY: '' });
  jest.spyOn(process.stdout, 'write').mockReturnValue(true);
});
afterEach(() => jest.restoreAllMocks());

describe('the pack of the gate of a target', () => {
  it('passes with a claim that breaks as known, and says so', async () => {
    const verified = await verifiedGate(['stays-up']);
    expect(verified.manifest.verdict).toBe('pass');
    expect(renderVerified(verified, false)).toMatch(/db\/crash .* FAIL .* known to break stays-up/);
  });

  it('fails with a claim that is not known to break', async () => {
    expect((await verifiedGate([])).manifest.verdict).toBe('fail');
  });

  it.each([
    ['a better verdict', () => ({ verdict: 'pass' }), 'the verdict of its runs is fail'],
    ['more nodes than any run', () => ({ nodes: 20 }), 'says 20 nodes, and a run has 1'],
    [
      'a failed run marked as repeated',
      ({ runs }: GateResults) => ({
        verdict: 'pass',
        runs: runs.map((run) => ({ ...run, ...(run.verdict === 'fail' && { isRepeated: true }) })),
      }),
      'the run crash does not count, but must',
    ],
    ['another target', () => ({ target: 'etcd' }), 'disagrees with the run calm'],
    [
      'a failed run counted as passed',
      ({ runs }: GateResults) => ({
        verdict: 'pass',
        runs: runs.map((run) => ({ ...run, known: { breaks: [], verdict: 'pass' } })),
      }),
      'disagrees with the run crash',
    ],
  ])('with %s is refused, though it is signed', async (_what, forge, refusal) => {
    await expect(verifiedGate([], forge)).rejects.toThrow(refusal);
  });
});

describe('the pack of an experiment', () => {
  it.each(['halves', 'etcd/calm', 'db/calm on 5 containers  PASS'])('named %j is refused', async (name) => {
    const directory = path.join(newDirectory(), 'calm');
    const { results } = await experiment(directory, [], name);
    await expect(verifiedPack(directory, { ...results, run: 'calm' })).rejects.toThrow(
      'not named as an experiment of db',
    );
  });

  it('says that the packer chose the claims, and prints them on one line', async () => {
    const text = renderVerified(await verifiedGate(['stays-up', 'x\nVERIFIED']), false);
    expect(text).toContain("the packer's own claims; known to break stays-up, x VERIFIED\n");
    expect(text).not.toContain('PARTIAL');
  });
});

/** Two experiments with seeds of their own. In the second one, a node crashes. */
async function verifiedGate(breaks: readonly string[], forge = (_honest: GateResults): object => ({})) {
  const entry = (name: string, lines: readonly Line[]) => ({
    name,
    run: ({ resultsIn }: { readonly resultsIn: string }) => experiment(path.join(resultsIn, name), lines),
  });
  const { directory, results } = await runGate({
    target: 'db',
    backend: 'processes',
    seed: 1,
    properties: [],
    entries: [
      entry('calm', []),
      { ...entry('crash', [{ type: 'died', node: 'db-1', at: 5, exitCode: 1, said: '' }]), breaks },
    ],
    resultsIn: newDirectory(),
    signal: new AbortController().signal,
  });
  const gate = { ...results, backend: 'containers' as const, environment, ...forge(results) };
  writeJson(directory, FILES.results, gate);
  return verifiedPack(directory, { ...gate, run: gate.gateId });
}

async function verifiedPack(directory: string, packed: Parameters<typeof writePack>[1]) {
  const pack = path.join(newDirectory(), 'pack');
  writePack(directory, packed, loadKey(`${pack}.pem`), pack);
  return verifyPack(pack, null);
}

async function experiment(
  directory: string,
  more: readonly Line[],
  name = `db/${path.basename(directory)}`,
): Promise<Run> {
  const runId = path.basename(directory);
  const [seed, nodes] = [runId.length, ['db-1']];
  const lines: readonly Line[] = [
    { type: 'run', at: 0, version: 1, runId, scenario: name, backend: 'containers', seed, nodes },
    { type: 'mark', at: 1, mark: 'steady', node: '' },
    {
      type: 'measured',
      at: 3,
      from: 2,
      what: 'fault 0 healed → all nodes are ready and serve as before',
      ms: 1,
      budgetMs: null,
      round: 0,
    },
    ...more,
  ];
  mkdirSync(directory);
  writeFileSync(
    path.join(directory, FILES.history),
    lines.map((line) => `${JSON.stringify(line)}\n`).join(''),
  );
  const judgement = new Judgement(checkersOf(ANY_TARGET, { claims: {}, exceptions: {} }), nodes);
  for (const line of lines) judgement.take(line);
  return leaveReports(directory, {
    checks: judgement.checks(true),
    measurements: judgement.measurements,
    writes: judgement.tally.counts,
    faults: 0,
    runId,
    nodes,
    scenario: { name, says: 'it stays up' },
    target: 'db',
    order: { backend: 'containers', rounds: 1, seed },
    proofs: [],
    timeline: { from: 0, to: 1, lanes: [], bands: [], marks: [], writes: [] },
    troubles: [],
    cleanUp: { leftovers: [], removed: 0 },
    interrupted: false,
    startedAt,
    tookMs: 10,
    environment,
  });
}
