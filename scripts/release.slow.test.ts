/** How the command refuses and stops. test/package builds a whole release and uses it. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { globSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { useDirectory } from '../chaos/test/support/directory.ts';
import { ROOT } from './packing.ts';
import { needs, SIGNALS } from '../chaos/test/support/requirements.ts';

const RELEASE = join(ROOT, 'scripts/release.ts');
const BUDGET_MS = 120_000;

let out: string;
useDirectory((directory) => {
  out = directory;
});

it.each([
  ['an unknown part', ['--only', 'all'], {}, 2, /choices are node, client/],
  ['an image without Docker', ['--draft'], { DOCKER_HOST: 'unix:///nowhere' }, 1, /needs Docker.*nowhere/s],
  // Without its index, git takes every file for changed.
  ['uncommitted changes', [], { GIT_INDEX_FILE: '/nowhere' }, 1, /add --draft.*package\.json/s],
])(
  'refuses %s before it builds anything',
  (_what, args, env, status, said) => {
    expect(release(args, env)).toEqual({ status, stdout: '', stderr: expect.stringMatching(said) });
  },
  BUDGET_MS,
);

it(
  'overwrites no earlier release',
  () => {
    expect(release(['--only', 'chart']).status).toBe(0);
    expect(release(['--only', 'changelog'])).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('not empty'),
    });
    expect(readFileSync(join(out, 'SHA256SUMS'), 'utf8')).toMatch(/^\w{64} {2}aethel-\S+\.tgz\n$/);
  },
  BUDGET_MS,
);

needs(SIGNALS).it(
  'leaves nothing after Ctrl-C',
  async () => {
    const before = globSync('.release-*', { cwd: ROOT });
    const child = spawn(process.execPath, [RELEASE, '--out', out, '--only', 'client', 'lab'], {
      detached: true,
    });
    child.stdout.on('data', (line) => {
      if (String(line).includes('[2/2]')) process.kill(-Number(child.pid), 'SIGINT');
    });
    expect(await once(child, 'close')).toEqual([130, null]);
    expect(readdirSync(out)).toEqual([]);
    expect(globSync('.release-*', { cwd: ROOT })).toEqual(before);
  },
  BUDGET_MS,
);

function release(args: readonly string[], env: object = {}) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [RELEASE, '--out', out, ...args], {
    encoding: 'utf8',
    env: { ...process.env, ...env },
  });
  return { status, stdout, stderr };
}
