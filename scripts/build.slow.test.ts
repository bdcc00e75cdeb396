import { spawnSync } from 'node:child_process';
import { cpSync, lstatSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { newDirectory } from '../chaos/test/support/directory.ts';

const BUILD = fileURLToPath(new URL('build.ts', import.meta.url));

it.each([
  ['.', 2, 'notes.txt'],
  ['--wrong', 2, 'usage:'],
  ['--library=yes', 2, 'usage:'],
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

it('keeps the data of a node that was started in an earlier build', () => {
  const dist = newDirectory();
  writeFileSync(join(dist, 'aethel-node.mjs'), '');
  mkdirSync(join(dist, '.aethel'));
  expect(spawnSync(process.execPath, [BUILD, dist]).status).toBe(2);
  expect(readdirSync(dist)).toEqual(['.aethel', 'aethel-node.mjs']);
});

it('replaces an earlier build behind a symbolic link, and keeps the link', () => {
  const real = newDirectory();
  const link = join(newDirectory(), 'current');
  symlinkSync(real, link, 'junction');
  expect(spawnSync(process.execPath, [BUILD, real, '--library']).status).toBe(0);
  expect(spawnSync(process.execPath, [BUILD, link]).status).toBe(0);
  expect(lstatSync(link).isSymbolicLink()).toBe(true);
  expect(readdirSync(real)).not.toContain('create-node.mjs');
  expect(readdirSync(join(real, 'node_modules/swagger-ui-dist'))).toEqual(
    expect.arrayContaining(['package.json', 'swagger-ui-bundle.js', 'swagger-ui.css']),
  );
}, 120_000);

it("builds into the project's own dist/ although that holds only the demo's page", () => {
  // A project with the real script and an empty node, so that the test leaves the real dist/ alone.
  const root = newDirectory();
  for (const name of ['build.ts', 'licences.ts', 'licences'])
    cpSync(join(dirname(BUILD), name), join(root, 'scripts', name), { recursive: true });
  cpSync(join(dirname(BUILD), '../package.json'), join(root, 'package.json'));
  symlinkSync(join(dirname(BUILD), '../node_modules'), join(root, 'node_modules'), 'junction');
  const sources = ['node/main.ts', 'node/signing/verifying-worker.ts'];
  for (const file of [...sources, 'dist/page/index.html']) {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    writeFileSync(join(root, file), '');
  }
  const built = spawnSync(process.execPath, [join(root, 'scripts/build.ts')], { encoding: 'utf8' });
  expect(built).toMatchObject({ status: 0, stderr: '' });
  expect(readdirSync(join(root, 'dist'))).toContain('aethel-node.mjs');
});
