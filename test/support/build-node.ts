/**
 * Runs once before all test files (jest's globalSetup).
 *
 *   - Makes one directory for all temporary files of this run, and removes it at the end.
 *   - Bundles the node, because a bundle starts in half the processor time that the modules in node/ take, and the
 *     tests start some hundred nodes. NodeProcess starts what BUILT_NODE names.
 *   - Gives the programs that the tests start one compile cache, so that each TypeScript file is stripped only once.
 */
import { execFileSync } from 'node:child_process';
import { renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { makeDirectoryOfRun } from '../../chaos/test/support/directory.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

export default function buildNode(): void {
  const directory = makeDirectoryOfRun();
  const dist = join(directory, 'dist');
  execFileSync(process.execPath, [join(ROOT, 'scripts/build.ts'), dist], {
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  linkPackages(dist);
  process.env['BUILT_NODE'] = join(dist, 'aethel-node.mjs');
  process.env['NODE_COMPILE_CACHE'] = join(directory, 'compiled');
}

/** A test may replace parts of a package before the node loads it, so both must load the same copy. */
function linkPackages(dist: string): void {
  const link = join(dist, 'packages');
  try {
    symlinkSync(join(ROOT, 'node_modules'), link, 'junction');
  } catch (error) {
    // Wine has no links. The bundle then keeps its own packages, which suits all other tests.
    if ((error as NodeJS.ErrnoException).code === 'ENOTSUP') return;
    throw error;
  }
  rmSync(join(dist, 'node_modules'), { recursive: true });
  renameSync(link, join(dist, 'node_modules'));
}
