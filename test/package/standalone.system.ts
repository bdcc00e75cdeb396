/** The lab's sources are a package of their own, which needs nothing else of this repository. Needs npm's registry. */
import { cpSync } from 'node:fs';
import path from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { run } from '../../chaos/test/support/docker.ts';
import { newClone } from '../support/new-machine.ts';

const LIMIT_MS = 600_000;

it('installs a copy of chaos/ alone, and passes its tests there', async () => {
  const clone = newClone('aethel-lattice');
  const cwd = path.join(newDirectory(), 'lab');
  cpSync(path.join(clone.cwd, 'chaos'), cwd, { recursive: true });
  // The user's home has the settings of npm. The PATH lacks the programs of this checkout, including its Node.
  const env = { ...clone.env, HOME: process.env['HOME'] };

  await run('npm', ['install', '--no-audit', '--ignore-scripts'], { cwd, env, timeout: LIMIT_MS });
  const output = await run('npm', ['test', '--silent', '--', '--json'], { cwd, env, timeout: LIMIT_MS });

  const { numPassedTests, success } = JSON.parse(output) as { numPassedTests: number; success: boolean };
  expect(success).toBe(true);
  expect(numPassedTests).toBeGreaterThan(300);
});
