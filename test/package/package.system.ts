/** `npm run test:system -- package`: the package aethel-chaos as its users get it. Needs a Docker engine and npm's registry. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { poll } from '../../chaos/kernel/poll.ts';
import { Project } from './project.ts';

const TSC = 'tsc --strict --target esnext --types node,jest';
const ENDINGS = 'jest cjs/endings.test.js --testNamePattern';
const WAIT = { everyMs: 500, budgetMs: 150_000 };

const project = new Project();

beforeAll(async () => {
  await project.install();
  project.write('jest.config.json', JSON.stringify({ testMatch: ['**/*.test.js'] }));
  await project.succeeds(`${TSC} --module nodenext --skipLibCheck cjs/*.ts esm/*.ts`);
});
afterAll(() => project.remove());

it.concurrent.each([
  ['jest with CommonJS', `jest --maxWorkers 2 cjs/crash cjs/containers`, 2],
  [
    'jest with ES modules',
    `NODE_OPTIONS=--experimental-vm-modules jest --maxWorkers 2 esm/crash esm/containers`,
    2,
  ],
  [
    'vitest',
    'vitest run --globals --maxWorkers 2 esm/plain.test.ts esm/crash.test.ts esm/containers.test.ts',
    3,
  ],
])('passes the examples of the README under %s', async (_runner, line, count) => {
  const { stdout, stderr } = await project.succeeds(line);
  expect(stdout + stderr).toMatch(new RegExp(`Tests:? +${count} passed`));
});

it.concurrent('prints the counterexample, the seed and the report of a broken project', async () => {
  project.write('broken/server.mjs', project.read('server.mjs').replace('/data/', '/dev/shm/'));
  const { code, stderr } = await project.start(
    'cd broken && AETHEL_SEED=7 jest --config ../jest.config.json cjs/crash',
  ).ended;
  expect(stderr).toMatch(/no-lost-writes is broken: .+\n( +.+\n)+ +seed: 7\n +report: /);
  expect(existsSync(/report: (.*report\.html)/.exec(stderr)?.[1] ?? '')).toBe(true);
  expect(code).toBe(1);
});

it.concurrent('drafts, checks and runs a target with --json', async () => {
  await project.succeeds('aethel-chaos new');
  expect(await json('target check resilience/target.yml')).toMatchObject({
    exitCode: 0,
    experiments: [expect.any(String)],
  });
  project.write('kill.yml', 'name: kill\nhypothesis: It recovers.\nsteps: [{ kill: store, for: 1s }]\n');
  const run = await json('run kill.yml --target resilience/target.yml --seed 3');
  expect(run).toMatchObject({
    exitCode: 0,
    verdict: 'pass',
    seed: 3,
    directory: expect.stringContaining('kill-'),
  });
});

it.concurrent.each([
  ['times out', /Exceeded timeout.*1 failed/s],
  ['throws|is followed', /planted.*1 failed, \d+ skipped, 1 passed/s],
  ['lends a container', /Tests: +\d+ skipped, 1 passed/],
])('leaves nothing of the lab after a test that %s', async (name, said) => {
  const RESULTS = name.slice(0, 5);
  expect((await project.start(`${ENDINGS} '${name}'`, { RESULTS }).ended).stderr).toMatch(said);
  expect(project.partsOfLab(RESULTS)).toEqual([]);
});

it.concurrent.each(['SIGINT', 'SIGKILL'])('leaves nothing of the lab when jest gets %s', async (signal) => {
  const { pid, ended } = project.start(`${ENDINGS} hangs`, { RESULTS: signal });
  try {
    await poll(async () => existsSync(path.join(project.directory, signal, 'frozen')) || null, WAIT);
    expect(new Set(project.partsOfLab(signal))).toEqual(
      new Set(['container', 'network', 'volume', 'process']),
    );
  } finally {
    process.kill(-pid, signal);
  }
  await ended;
  await poll(async () => project.partsOfLab(signal).length === 0 || null, WAIT);
  expect(project.partsOfLab(signal)).toEqual([]);
});

it.concurrent.each(['node16', 'preserve'])('has sound declarations for --module %s', async (module) => {
  project.write(
    `cjs/${module}.ts`,
    `${project.read('cjs/lattice.test.ts')}\n// @ts-expect-error\nLab.compose(1);`,
  );
  const { code, stdout } = await project.start(`${TSC} --noEmit --module ${module} cjs/${module}.ts`).ended;
  expect({ code, stdout }).toEqual({ code: 0, stdout: '' });
});

it.concurrent('answers --help, --version and doctor to a user who is not root', async () => {
  expect((await project.succeeds('id -u')).stdout).not.toBe('0\n');
  expect((await project.succeeds('npx aethel-chaos --help')).stdout).toMatch(/explore.*doctor/s);
  expect((await project.succeeds('npx aethel-chaos --version')).stdout).toMatch(/^\d+\.\d+\.\d+\n$/);
  const checks = ['engine', 'compose', 'kill', 'partition'].map((what) =>
    expect.objectContaining({ what, ok: true }),
  );
  expect(await json('doctor')).toEqual({ exitCode: 0, checks: expect.arrayContaining(checks) });
});

async function json(line: string): Promise<unknown> {
  return JSON.parse((await project.succeeds(`aethel-chaos ${line} --json`)).stdout);
}
