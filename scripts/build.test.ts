import { spawnSync } from 'node:child_process';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { newDirectory } from '../test/support/directory.ts';

const BUILD = fileURLToPath(new URL('build.ts', import.meta.url));

it.each([
  ['.', 2, 'holds no earlier build'],
  ['--wrong', 2, 'usage:'],
  ['--help', 0, 'usage:'],
])('build %s changes nothing in a directory with other files', (argument, exitCode, text) => {
  const cwd = newDirectory();
  writeFileSync(join(cwd, 'notes.txt'), 'mine');
  const { status, stdout, stderr } = spawnSync(process.execPath, [BUILD, argument], {
    cwd,
    encoding: 'utf8',
  });
  expect([status, stdout + stderr]).toEqual([exitCode, expect.stringContaining(text)]);
  expect(readdirSync(cwd)).toEqual(['notes.txt']);
});
