/** What a new user types. main.ts runs this in a copy of the checkout, on an engine that ends with it. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { appendFileSync, globSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';
import { poll } from '../../chaos/kernel/poll.ts';
import { docker, linesOf, run } from '../secondday/docker.ts';

const BUILD = { everyMs: 200, budgetMs: 900_000 };
const SPREAD = { everyMs: 200, budgetMs: 60_000 };

interface Service {
  readonly image?: string;
  readonly build?: object;
  readonly pull_policy?: string;
}

assert.match(await docker(['info']), /io\.containerd\.snapshotter/);
assert.deepEqual(await linesOf(['images', '--quiet', 'aethel/*']), [], 'the engine is not new');

await it('starts five nodes, and one reads what another wrote', async (test) => {
  const up = spawn('docker', 'compose up --scale node=5'.split(' '));
  // Unlike Ctrl-C, this leaves the containers running.
  test.after(() => {
    up.kill('SIGKILL');
    for (const stream of up.stdio) stream?.destroy();
  });
  let output = '';
  for (const stream of [up.stdout, up.stderr]) stream.on('data', (chunk) => (output += String(chunk)));
  const areReady = (): boolean => new Set(output.match(/node-\d(?=.*LATTICE READY)/g)).size === 5;
  await poll(async () => (areReady() || up.exitCode !== null ? true : null), BUILD);
  assert.ok(areReady(), output.slice(-3_000));
  assert.equal(output.match(/.*Pulling.*/g), null);

  await compose('exec node aethel status');
  await compose('exec node aethel put hello world');
  assert.match(await helloAtSecond(), /world/);

  await test.test('gives all services the next build, and keeps the data', async () => {
    appendFileSync('Dockerfile', 'LABEL build=second\n');
    await compose('up -d --build --scale node=5');
    const builds = await linesOf(['ps', '--all', '--format', '{{.Label "build"}}']);
    assert.deepEqual(builds, Array<string>(6).fill('second'));
    assert.match(await helloAtSecond(), /world/);
  });
});

await it('passes `chaos doctor` before any image of the lab is there', async () => {
  const lab = path.join(import.meta.dirname, '../../chaos/main.ts');
  const said = await run(process.execPath, [lab, 'doctor'], { timeout: BUILD.budgetMs });
  assert.match(said, /^yes +partition, containers/m);
});

const overlays = globSync('compose/*.yml').filter((file) => !file.includes('stack'));
for (const files of [
  ...[[], ...overlays.map((file) => [file]), overlays].map((some) => ['docker-compose.yml', ...some]),
  ...globSync('{.,test}/targets/*/compose.yml').map((file) => [file]),
]) {
  await it(`builds each image once, and pulls none of them: ${files.join(' ')}`, async () => {
    const config = await compose(`-f ${files.join(' -f ')} config --format json`);
    const services = Object.values((JSON.parse(config) as { services: Record<string, Service> }).services);
    const built = services.flatMap(({ image, build }) => (build === undefined ? [] : (image ?? [])));
    assert.deepEqual(built, [...new Set(built)]);
    for (const { image = '', pull_policy: policy = 'missing' } of services)
      if (built.includes(image)) assert.match(policy, /^(never|build)$/, `${image} would be pulled`);
  });
}

function compose(words: string): Promise<string> {
  return docker(['compose', ...words.split(' ')], { timeout: BUILD.budgetMs });
}

/** A write is acknowledged before the other nodes have it. */
async function helloAtSecond(): Promise<string> {
  const get = (): Promise<string> => compose('exec --index 2 node aethel get hello');
  return (await poll(() => get().catch(() => null), SPREAD)) ?? get();
}
