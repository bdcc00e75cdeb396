/** A gate whose two shards run side by side on simulated nodes, and the merge of their results. */
import { spawnSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { findGateShards, mergeGateShards } from '../../../chaos/core/run/gate-merge.ts';
import type { GateShard } from '../../../chaos/core/run/gate-merge.ts';
import type { GateResults } from '../../../chaos/core/run/results.ts';
import { readGate } from '../../../chaos/core/run/run-directory.ts';
import type { LabBackend } from '../../../chaos/core/cluster.ts';
import { newDirectory } from '../../../chaos/test/support/directory.ts';
import { LATTICE } from '../../plugin/target.ts';
import target from '../support/small-gate-target.ts';

const MAIN = fileURLToPath(new URL('../../main.ts', import.meta.url));
const TARGET_FILE = fileURLToPath(new URL('../support/small-gate-target.ts', import.meta.url));
const LATE_ERROR_TARGET_FILE = fileURLToPath(new URL('../support/late-error-target.ts', import.meta.url));
const PRIVATE_TARGET_FILE = fileURLToPath(new URL('../support/private-gate-target.ts', import.meta.url));
const TARGET_OPTIONS = ['--target', TARGET_FILE, '--cluster', 'simulated'];
const TIMEOUT_MS = 180_000;

let cwd = '';
let gateRun: ReturnType<typeof runLab>;
let shardsDirectory = '';
let first: GateShard;
let second: GateShard;

beforeAll(() => {
  cwd = newDirectory();
  gateRun = runLab('--jobs', '2', '--nodes', '3', ...TARGET_OPTIONS);
  shardsDirectory = path.join(cwd, globSync('chaos-results/shards-*', { cwd })[0] ?? '');
  const shards = findGateShards([shardsDirectory]).toSorted((a, b) => a.index - b.index);
  [first, second] = shards as [GateShard, GateShard];
}, TIMEOUT_MS);

it('prints the lines of each shard, and one verdict for all scenarios', () => {
  const directory = path.join(cwd, 'chaos-results', 'latest');

  expect(gateRun).toMatchObject({ status: 0 });
  expect(gateRun.stdout).toMatch(/^\[1\/2\] ✓ p2p-cut /m);
  expect(gateRun.stdout).toMatch(/^\[2\/2\] ✓ node-kill /m);
  expect(gateRun.stdout).toMatch(/^2 of 2 scenarios passed .*\n.*\nverdict: PASS\n$/m);
  expect(readGate(directory)).toMatchObject({ verdict: 'pass', notRun: [] });
  expect(readFileSync(path.join(directory, 'report.html'), 'utf8')).toContain('sync_mode P2P → HTTP');
});

it(
  'merges the shards into a pack that is verified as the whole gate, although they have split a cluster',
  () => {
    expect(runLab('merge', shardsDirectory, '--results', 'merged', ...TARGET_OPTIONS).status).toBe(0);
    const packing = runLab('pack', 'merged/latest', '--out', 'gate.tar.gz', '--key', 'key.pem');
    const signer = packing.stdout.trim().split('\n').at(-1) ?? '';

    const verification = runLab(
      'verify',
      'gate.tar.gz',
      '--target',
      TARGET_FILE,
      '--whole-gate',
      '--trust',
      signer,
    );

    expect(verification).toMatchObject({ status: 0 });
  },
  TIMEOUT_MS,
);

it(
  'merges the shared folders of shards, which is all that a job uploads of a private system',
  () => {
    const options = ['--target', PRIVATE_TARGET_FILE, '--cluster', 'simulated'];
    for (const index of [1, 2])
      runLab('--shard', `${index}/2`, '--seed', '1', '--nodes', '3', '--results', `job${index}`, ...options);

    const merging = runLab(
      'merge',
      'job1/latest/shared',
      'job2/latest/shared',
      '--results',
      'jobs',
      ...options,
    );

    expect(merging).toMatchObject({ status: 0, stdout: expect.stringMatching(/^2 of 2 scenarios passed/m) });
    expect(readGate(path.join(cwd, 'jobs', 'latest', 'shared'))).toMatchObject({ verdict: 'pass' });
  },
  TIMEOUT_MS,
);

it('refuses a missing shard, and a shard that occurs twice', () => {
  expect(() => merge([first])).toThrow('only the shards 1/2 have results');
  expect(() => merge([first, first])).toThrow('only the shards 1/2, 1/2 have results');
});

it('refuses the shards of different gates', () => {
  const { seed, environment } = second.results;
  const mergeWith = (changes: Partial<GateResults>) => () => merge([first, change(second, changes)]);

  expect(mergeWith({ seed: seed + 1 })).toThrow('different seeds');
  expect(mergeWith({ target: 'shop' })).toThrow('the same --target');
  expect(mergeWith({ environment: { ...environment, commit: 'other' } })).toThrow('different commits');
  expect(mergeWith({ runs: first.results.runs })).toThrow('no shard has run node-kill');
});

it('refuses shards that have not run every scenario of the target, whatever gate they knew', () => {
  const options = { target: LATTICE, backend: 'simulated', resultsDirectory: newDirectory() } as const;
  expect(() => mergeGateShards([first, second], options)).toThrow(/no shard has run .*halves/);
});

it('does not pass the preliminary simulation of shards that have failed on real nodes', () => {
  const realShards = [first, second].map((shard) =>
    change(shard, { backend: 'containers', verdict: 'fail' }),
  );
  expect(() => merge([first, second, ...realShards])).toThrow('the shards have run on containers');
});

it(
  'does not pass if the process of a shard fails after it has written passing results',
  () => {
    const targetOptions = ['--target', LATE_ERROR_TARGET_FILE, '--cluster', 'simulated'];
    const { status, stdout } = runLab('--jobs', '2', '--nodes', '3', '--results', 'late', ...targetOptions);

    expect(stdout).toMatch(/^verdict: ERROR \(shard 1\/2 ended with status 3 /m);
    expect(status).toBe(3);
  },
  TIMEOUT_MS,
);

it('does not take the preliminary simulation for the gate on real nodes', () => {
  expect(() => merge([first, second], 'containers')).toThrow('no shard has results on containers');
});

it('fails if the simulation of one shard has failed, even if the other has passed on real nodes', () => {
  const runs = second.results.runs.map((run) => ({ ...run, verdict: 'fail' as const }));
  const shards = [first, change(first, { backend: 'containers' }), change(second, { verdict: 'fail', runs })];

  expect(merge(shards, 'containers')).toMatchObject({ verdict: 'fail', backend: 'simulated' });
});

it.each(['interrupted', 'error'] as const)(
  'keeps the verdict %s of a shard whose runs have passed',
  (verdict) => {
    expect(merge([first, change(second, { verdict })])).toMatchObject({ verdict });
  },
);

function runLab(...args: readonly string[]) {
  const env = { ...process.env, GITHUB_STEP_SUMMARY: undefined };
  return spawnSync(process.execPath, [MAIN, ...args], { cwd, env, encoding: 'utf8', timeout: TIMEOUT_MS });
}

function merge(shards: readonly GateShard[], backend: LabBackend = 'simulated'): GateResults {
  return mergeGateShards(shards, { target, backend, resultsDirectory: newDirectory() }).results;
}

function change(shard: GateShard, changes: Partial<GateResults>): GateShard {
  return { ...shard, results: { ...shard.results, ...changes } };
}
