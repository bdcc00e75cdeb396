/** Hunts one mutant with the simulator, in a process of its own: what is planted stays there. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Caught } from './hunt.ts';
import { MUTANT_VARIABLE, type Mutant } from './mutants.ts';

const HUNT_MS = 240_000;

/**
 * Runs seeds until one fails.
 *
 * @param mutant null: the node as it is
 * @returns what the first seed that failed said; null when all passed; a text when the hunt itself failed
 */
export async function hunt(
  mutant: Mutant | null,
  from: number,
  seeds: number,
): Promise<Caught | null | string> {
  const plant = mutant === null ? [] : ['--import', new URL('plant.ts', import.meta.url).href];
  const env = { ...process.env, NODE_OPTIONS: '', [MUTANT_VARIABLE]: mutant?.name ?? '' };
  try {
    const { stdout } = await promisify(execFile)(
      process.execPath,
      [...plant, fileURLToPath(new URL('hunt.ts', import.meta.url)), String(from), String(seeds)],
      { env, timeout: HUNT_MS },
    );
    return JSON.parse(stdout) as Caught | null;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}
