import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { newDirectory } from '../../../chaos/test/support/directory.ts';

const MAIN = fileURLToPath(new URL('../../main.ts', import.meta.url));
const LIMIT_MS = 120_000;

it(
  'runs on processes, and says so in its first and last line',
  () => {
    const { stdout, status } = chaos('', 'run', 'intruder', '--nodes', '3');
    const lines = stdout.trim().split('\n');
    expect(lines[0]).toMatch(/on processes, not containers.*no-engine/);
    expect(lines.at(-1)).toMatch(/^PASS.* on processes, not containers/);
    expect(status).toBe(0);
  },
  LIMIT_MS,
);

it.each([
  ['', ['--cluster', 'containers']],
  ['true', []],
])(
  'is an error with CI=%j and %j',
  (ci, args) => {
    expect(chaos(ci, ...args)).toMatchObject({ status: 3, stderr: expect.stringContaining('no-engine') });
  },
  LIMIT_MS,
);

it(
  'passes the doctor where the gate would run',
  () => {
    expect(['', 'true'].map((ci) => chaos(ci, 'doctor').status)).toEqual([0, 3]);
  },
  LIMIT_MS,
);

function chaos(CI: string, ...args: readonly string[]) {
  const cwd = newDirectory();
  const env = { ...process.env, CI, GITHUB_STEP_SUMMARY: '', DOCKER_HOST: `unix://${cwd}/no-engine` };
  return spawnSync(process.execPath, [MAIN, ...args], { cwd, env, encoding: 'utf8', timeout: LIMIT_MS });
}
