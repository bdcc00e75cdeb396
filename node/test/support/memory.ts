/** Tells whether a node process would fit into the container of 512 MB that docker-compose.yml gives it. */
import { readAnonymousMemoryBytes } from '../../../bench/process-stats.ts';
import type { NodeProcess } from '../../../test/support/node-process.ts';

const MIB = 1_048_576;
const LOOK_EVERY_MS = 10;

/** The rest of the container is for the program's code and the kernel's buffers. */
export const MEMORY_MIB_MAX = 400;
export const AS_IN_THE_CONTAINER = {
  AETHEL_MEMORY_MAX: String(512 * MIB),
  NODE_OPTIONS: '--max-semi-space-size=4',
};

/** The most anonymous memory that the node had while `load` ran. */
export async function peakMibDuring(node: NodeProcess, load: () => Promise<void>): Promise<number> {
  return Math.max(...(await mibDuring(node, load)));
}

/** Samples of its anonymous memory; NaN once the process has ended. */
export async function mibDuring(node: NodeProcess, load: () => Promise<void>): Promise<readonly number[]> {
  const seen: number[] = [];
  const timer = setInterval(() => seen.push(readAnonymousMemoryBytes(node.pid)), LOOK_EVERY_MS);
  await load().finally(() => clearInterval(timer));
  return [...seen, readAnonymousMemoryBytes(node.pid)].map((bytes) => bytes / MIB);
}
