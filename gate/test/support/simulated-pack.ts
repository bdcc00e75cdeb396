/** A real evidence pack, made by the lab's own commands from a simulated run. */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { newDirectory } from '../../../chaos/test/support/directory.ts';

const MAIN = fileURLToPath(new URL('../../../gate/main.ts', import.meta.url));

/** @returns its file */
export function simulatedPack(): string {
  const cwd = newDirectory();
  for (const words of ['run p2p-cut --cluster simulated --nodes 3 --seed 1', 'pack latest --out pack.tar.gz'])
    execFileSync(process.execPath, [MAIN, ...words.split(' ')], { cwd });
  return path.join(cwd, 'pack.tar.gz');
}
