/**
 * The default limit for the memory of the records: half of the machine's memory, or of the container's limit, after
 * subtracting what the rest of a node needs. Records lie outside V8's heap, so the heap's limit does not apply to them.
 *
 *   bound = (limit - 256 MiB) / 2, at least 16 MiB
 *
 * The other half is for messages in flight, garbage, memory that the C library keeps, and readers. A flood of 60 KB
 * values, the worst case, takes up to 270 MB beside the records (measured).
 */
import { totalmem } from 'node:os';

const MIB = 1_048_576;
const NODE_BYTES = 256 * MIB;
const RECORDS_SHARE = 0.5;
const BYTES_MIN = 16 * MIB;

/** The default of `AETHEL_STATE_BYTES_MAX` for a process that may take `limitBytes`. */
export function stateBytesMaxOf(limitBytes: number): number {
  return Math.max(BYTES_MIN, Math.floor((limitBytes - NODE_BYTES) * RECORDS_SHARE));
}

/** The most that records can take beside the rest of a node. With a higher limit, memory runs out first. */
export function stateBytesThatFit(limitBytes: number): number {
  return Math.max(BYTES_MIN, limitBytes - NODE_BYTES);
}

/**
 * The container's limit (cgroup v1 and v2), or the machine's memory without one; bytes.
 *
 * @param budgetBytes `AETHEL_MEMORY_MAX`, which counts if it is less
 */
export function memoryLimitBytes(budgetBytes: number | null = null): number {
  const constrained = process.constrainedMemory();
  return Math.min(budgetBytes ?? Infinity, constrained > 0 ? constrained : Infinity, totalmem());
}
