/**
 * Implements the script `prepare`, which npm runs when another project installs this repository from a git URL. Node.js
 * strips no types below node_modules, so such an installation needs the built packages. This script builds the node and
 * the lab as a release does, and unpacks them into built/, which npm then installs (see `files` in package.json).
 *
 * `npm ci` in a checkout or in the Dockerfile does not run this script, because .npmrc sets `ignore-scripts`.
 */
import { mkdirSync, rmSync } from 'node:fs';
import path from 'node:path';
import { extract } from 'tar';
import { ROOT, runProgram } from './packing.ts';
import { RELEASE_PARTS } from './release-parts.ts';

const PART_NAMES: readonly string[] = ['node', 'lab'];
const BUILT_DIRECTORY: string = path.join(ROOT, 'built');
const RELEASE_DIRECTORY: string = path.join(BUILT_DIRECTORY, 'release');

rmSync(BUILT_DIRECTORY, { recursive: true, force: true });
await runProgram(process.execPath, 'scripts/release.ts', '--out', RELEASE_DIRECTORY, '--only', ...PART_NAMES);

for (const part of RELEASE_PARTS.filter(({ name }) => PART_NAMES.includes(name))) {
  const directory = path.join(BUILT_DIRECTORY, part.name);
  mkdirSync(directory);
  await extract({ file: path.join(RELEASE_DIRECTORY, part.file), cwd: directory, strip: 1 });
}
rmSync(RELEASE_DIRECTORY, { recursive: true });

// The node's package contains its dependencies, but the lab's does not. npm would not install them either, because it
// has read the dependencies of this repository from package.json before it runs this script.
await runProgram(
  'npm',
  'install',
  `--prefix=${path.join(BUILT_DIRECTORY, 'lab')}`,
  '--no-package-lock',
  '--ignore-scripts',
  '--prefer-offline',
);
