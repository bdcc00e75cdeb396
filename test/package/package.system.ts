/** One real release, and each of its files as users get it. Needs a Docker engine and npm's registry. */
import { chmodSync, copyFileSync, existsSync, globSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { poll } from '../../chaos/core/util/poll.ts';
import { getNodeImageName } from '../../gate/cluster/containers/image.ts';
import { VERSION } from '../../node/version.ts';
import rootManifest from '../../package.json' with { type: 'json' };
import { listDeadLinks } from '../../scripts/docs/links.ts';
import { ROOT } from '../../scripts/packing.ts';
import { TOOLS } from '../kubernetes/tools.ts';
import { docker, run } from '../../chaos/test/support/docker.ts';
import { CLUSTER_KEY } from '../support/cluster-keys.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { simulatedPack } from '../../gate/test/support/simulated-pack.ts';
import { checkProgram, needs } from '../../chaos/test/support/requirements.ts';
import { copyCheckoutWithLab } from './checkout.ts';
import { Project } from './project.ts';

const TSC = 'tsc --strict --target esnext --types node,jest';
const ENDINGS = 'jest cjs/endings.test.js --testNamePattern';
const WAIT = { everyMs: 500, budgetMs: 150_000 };
const SET_UP_MS = 1_200_000;
const IMAGE = `aethel/node:${VERSION}`;
const PROGRAM = `
import { LatticeClient } from 'aethel-client';
import { createNode } from 'aethel-lattice';

const settings = {
  AETHEL_CLUSTER_KEY: '${CLUSTER_KEY}',
  AETHEL_STATE_DIR: 'state',
  AETHEL_HTTP_PORT: '0',
  AETHEL_P2P_LISTEN: '/ip4/127.0.0.1/tcp/0',
  AETHEL_LOG_LEVEL: 'error',
};
const first = await createNode(settings);
await new LatticeClient({ endpoints: first.url, token: first.apiToken ?? '' }).put('answer', { n: 42 });
await first.stop();
const second = await createNode(settings);
const client = new LatticeClient({ endpoints: second.url, token: second.apiToken ?? '' });
const entry = await client.get<{ n: number }>('answer');
console.log(entry?.value.n, second.peerId === first.peerId);
await second.stop();
// @ts-expect-error
entry?.value.m;
`;

const release = newDirectory();
const tarball = (name: string): string => path.join(release, `${name}-${VERSION}.tgz`);
/** has the lab and the test runners */
const project = new Project();
/** has the node and the client, and nothing else */
const application = new Project();

beforeAll(async () => {
  chmodSync(release, 0o755);
  await build(release, '--draft');
  await application.install(`--offline ${tarball('aethel-lattice')} ${tarball('aethel-client')}`);
  await project.installLab(tarball('aethel-chaos'));
  project.write('jest.config.json', JSON.stringify({ testMatch: ['**/*.test.js'] }));
  await project.succeeds(`${TSC} --module nodenext --skipLibCheck cjs/*.ts esm/*.ts`);
}, SET_UP_MS);
afterAll(() => {
  project.remove();
  application.remove();
});

describe('the release', () => {
  it('has the checksum and the provenance of every file', async () => {
    const checked = await run('sha256sum', ['--check', '--strict', 'SHA256SUMS'], { cwd: release });
    const files = readdirSync(release).filter((file) => file !== 'SHA256SUMS');
    expect(new Set(checked.split('\n'))).toEqual(new Set(files.map((file) => `${file}: OK`)));
    const subject = sumsIn(release).filter(({ name }) => name !== 'provenance.json');
    expect(JSON.parse(read(release, 'provenance.json'))).toMatchObject({ subject });
    const sbom = read(release, 'sbom.cdx.json');
    for (const name of ['lmdb', 'express', 'sodium-native']) expect(sbom).toContain(`pkg:npm/${name}@`);
    expect(sbom).not.toMatch(/pkg:npm\/(esbuild|jest|testcontainers)@/);
    expect(read(release, 'CHANGELOG.md')).toContain(`## ${VERSION}`);
  });

  it('has the same bytes when it is built again, except for the image', async () => {
    const again = newDirectory();
    await build(again, '--only', 'node', 'client', 'lab', 'chart', 'changelog', 'sbom');
    expect(sumsIn(again)).toEqual(sumsIn(release).slice(0, 6));
  });

  it.each([
    ['aethel-lattice', '>=26', application],
    ['aethel-client', '>=26', application],
    ['aethel-chaos', '>=26', project],
  ])('has %s for Node %s, with a README and no dead link', (name, node, { directory }) => {
    const folder = path.join(directory, 'node_modules', name);
    const manifest: unknown = JSON.parse(read(folder, 'package.json'));
    expect(manifest).toMatchObject({ version: VERSION, license: rootManifest.license, engines: { node } });
    expect(readdirSync(folder)).toContain('README.md');
    expect(listDeadLinks(readdirSync(folder), (page) => read(folder, page))).toEqual([]);
  });

  it('has a node that keeps what a type-checked client writes', async () => {
    expect((await application.succeeds('aethel --help')).stdout).toContain('keygen');
    expect((await application.succeeds('aethel --version')).stdout).toBe(`${VERSION}\n`);
    application.write('program.mts', PROGRAM);
    const tsc = path.join(project.directory, 'node_modules/.bin/tsc');
    await application.succeeds(`${tsc} --strict --target es2022 --module nodenext program.mts`);
    expect((await application.succeeds('node program.mjs')).stdout).toBe('42 true\n');
  });

  it('has an image that serves, and says its version', async () => {
    const hadImage = (await docker(['images', '--quiet', IMAGE])) !== '';
    const archive = path.join(release, `aethel-node-${VERSION}.image.tar.gz`);
    expect(await docker(['load', '--input', archive])).toContain(`Loaded image: ${IMAGE}`);
    const key = `--env=AETHEL_CLUSTER_KEY=${CLUSTER_KEY}`;
    const id = await docker(['run', '--detach', '--publish=127.0.0.1::8000', key, IMAGE]);
    try {
      const url = `http://${await docker(['port', id, '8000'])}`;
      await poll(
        () =>
          fetch(`${url}/ready`).then(
            ({ ok }) => ok || null,
            () => null,
          ),
        WAIT,
      );
      await docker(['exec', id, 'aethel', 'put', 'answer', '42']);
      expect((await fetch(`${url}/api/lattice/state/answer`)).status).toBe(401);
      const headers = { authorization: `Bearer ${await docker(['exec', id, 'aethel', 'token', 'show'])}` };
      expect(await (await fetch(`${url}/api/lattice/state/answer`, { headers })).json()).toMatchObject({
        value: '42',
      });
      expect(await (await fetch(`${url}/openapi.json`)).json()).toMatchObject({ info: { version: VERSION } });
      expect(await docker(['inspect', id])).toContain(`"org.opencontainers.image.version": "${VERSION}"`);
    } finally {
      await docker(['rm', '--force', id]);
      if (!hadImage) await docker(['rmi', IMAGE]);
    }
  });

  needs(checkProgram('micromamba')).it('has a chart that Helm renders with that image', async () => {
    const rendered = await render(tarball('aethel'));
    expect(rendered).toContain(`image: "${IMAGE}"`);
    expect(rendered).toBe(await render(path.join(ROOT, 'kubernetes/chart')));
  });

  it('has a lab with nothing of the lattice, which therefore cannot verify its packs', async () => {
    const lab = path.join(project.directory, 'node_modules/aethel-chaos');
    expect(read(lab, 'package.json')).not.toMatch(/libp2p|lmdb|express|sodium|multiformats/);
    // esbuild names each source file of a bundle in a comment.
    const sources = globSync('*.{js,mjs}', { cwd: lab }).flatMap(
      (file) => read(lab, file).match(/(?<=^\/\/ )\S+\.ts$/gm) ?? [],
    );
    expect(sources).toContain('chaos/cli/cli.ts');
    expect(sources.filter((file) => !file.startsWith('chaos/') || file.includes('/test/'))).toEqual([]);

    copyFileSync(simulatedPack(), path.join(project.directory, 'pack.tar.gz'));
    expect(await project.start('aethel-chaos verify pack.tar.gz').ended).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/REFUSED.*pass that target with --target/),
    });
    const { code, stderr } = await project.start('aethel-chaos run').ended;
    expect([code, stderr]).toEqual([3, expect.stringContaining('needs --target')]);
    const help = await project.succeeds('aethel-chaos --help; aethel-chaos help run');
    expect(help.stdout).not.toMatch(/lattice|ledger/i);
  });

  it('has a lab that passes publint and are-the-types-wrong', async () => {
    await project.succeeds(`publint run --strict ${tarball('aethel-chaos')}`);
    await project.succeeds(`attw ${tarball('aethel-chaos')} --exclude-entrypoints plugin docker`);
    // The parts for plug-ins are ES modules. attw applies the rules of Node 16, but Node 26 can require them.
    await project.succeeds(
      `attw ${tarball('aethel-chaos')} --entrypoints plugin docker --ignore-rules cjs-resolves-to-esm`,
    );
    await project.succeeds(`node -e "require('aethel-chaos/plugin'); require('aethel-chaos/docker')"`);
  });

  it.each([
    ['target', 'services'],
    ['scenario', 'steps'],
  ])('has a lab with the JSON Schema of a %s', async (name, field) => {
    const { stdout } = await project.succeeds(
      `node -p "require('aethel-chaos/schemas/${name}.json').required.join()"`,
    );
    expect(stdout).toContain(field);
  });

  it(
    'has a lab with which the gate passes, without the sources of the lab',
    async () => {
      const checkout = await copyCheckoutWithLab(tarball('aethel-chaos'));
      try {
        const output = await run('npm', ['run', 'chaos', '--', '--cluster', 'containers'], {
          cwd: checkout,
          timeout: SET_UP_MS,
        });
        expect(output).toMatch(/^4 of 4 scenarios passed on 5 containers/m);
      } finally {
        await docker(['image', 'rm', '--force', getNodeImageName(checkout)]);
      }
    },
    SET_UP_MS,
  );

  it('has a lab that refuses an old Node', async () => {
    project.write('old.cjs', 'Object.defineProperty(process.versions, "node", { value: "20.1.0" })');
    const ended = await project.start('aethel-chaos', { NODE_OPTIONS: '--require ./old.cjs' }).ended;
    expect(ended).toMatchObject({
      code: 3,
      stderr: 'aethel-chaos needs Node 26 or newer, but this is Node 20.1.0. Upgrade Node.js\n',
    });
  });
});

it.concurrent.each([
  ['jest with CommonJS', `jest --maxWorkers 2 cjs/crash cjs/containers cjs/own`, 3],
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

it.concurrent("passes the README's plain example under node:test", async () => {
  project.write(
    'esm/node-test.mts',
    project.read('esm/plain.test.ts').replace("from 'vitest'", "from 'node:test'"),
  );
  const { stdout } = await project.succeeds('node --test --test-reporter tap esm/node-test.mts');
  expect(stdout).toMatch(/^# pass 1$/m);
});

it.concurrent('prints the counterexample, the seed and the report of a broken project', async () => {
  project.write('broken/server.mjs', project.read('server.mjs').replace('/data/', '/dev/shm/'));
  const { code, stderr } = await project.start(
    'cd broken && AETHEL_SEED=7 jest --config ../jest.config.json cjs/crash',
  ).ended;
  expect(stderr).toMatch(/no-lost-writes is violated: .+\n( +.+\n)+ +seed: 7\n +report: /);
  expect(existsSync(/report: (.*report\.html)/.exec(stderr)?.[1] ?? '')).toBe(true);
  expect(code).toBe(1);
});

it.concurrent('drafts, checks and runs a target with --json', async () => {
  await project.succeeds('aethel-chaos new');
  expect(await json('target check resilience/target.yml')).toMatchObject({
    exitCode: 0,
    scenarios: [expect.any(String)],
  });
  project.write('kill.yml', 'name: kill\nhypothesis: It recovers.\nsteps: [{ kill: store, for: 1s }]\n');
  const result = await json('run kill.yml --target resilience/target.yml --seed 3');
  expect(result).toMatchObject({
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
    `${project.read('cjs/crash.test.ts')}\n// @ts-expect-error\nLab.compose(1);`,
  );
  const { code, stdout } = await project.start(`${TSC} --noEmit --module ${module} cjs/${module}.ts`).ended;
  expect({ code, stdout }).toEqual({ code: 0, stdout: '' });
});

it.concurrent('answers --help, --version and doctor to a user who is not root', async () => {
  expect((await project.succeeds('id -u')).stdout).not.toBe('0\n');
  expect((await project.succeeds('npx aethel-chaos --help')).stdout).toMatch(/explore.*doctor/s);
  expect((await project.succeeds('npx aethel-chaos --version')).stdout).toBe(`${VERSION}\n`);
  const checks = ['engine', 'compose', 'kill', 'partition'].map((what) =>
    expect.objectContaining({ what, ok: true }),
  );
  expect(await json('doctor')).toEqual({ exitCode: 0, checks: expect.arrayContaining(checks) });
});

function build(out: string, ...args: readonly string[]): Promise<string> {
  return run('npm', ['run', 'release', '--', '--out', out, ...args], { cwd: ROOT, timeout: SET_UP_MS });
}

function sumsIn(directory: string) {
  const lines = read(directory, 'SHA256SUMS').matchAll(/^(\w+) {2}(.+)$/gm);
  return Array.from(lines, ([, sha256, name]) => ({ name, digest: { sha256 } }));
}

function read(directory: string, file: string): string {
  return readFileSync(path.join(directory, file), 'utf8');
}

function render(chart: string): Promise<string> {
  return run(TOOLS.helm(), ['template', 'aethel', chart], { cwd: newDirectory() });
}

async function json(line: string): Promise<unknown> {
  return JSON.parse((await project.succeeds(`aethel-chaos ${line} --json`)).stdout);
}
