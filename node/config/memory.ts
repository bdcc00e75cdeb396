/**
 * Computes how much memory a node may use for its records, which together are called its state. The records are kept
 * outside V8's heap, so the heap limit does not apply to them.
 *
 * The default starts from the memory limit of the machine or the container, and subtracts what the rest of the process
 * needs. The records get half of the remainder:
 *
 *   default = (memory limit - 256 MiB) / 2, and at least 16 MiB
 *
 * The other half is left for messages in flight, garbage, memory that the C library does not release, and responses to
 * reads. Together, these took up to 270 MB in the worst measured case, a flood of 60 KB values.
 */
import { totalmem } from 'node:os';

const MIB = 1_048_576;
/** The memory that a node needs apart from its records. */
const BASE_MEMORY_BYTES = 256 * MIB;
const RECORDS_SHARE = 0.5;
const MIN_STATE_BYTES = 16 * MIB;

/** Returns the default of AETHEL_STATE_BYTES_MAX for a process that may use `limitBytes` of memory. */
export function computeDefaultMaxStateBytes(limitBytes: number): number {
  return Math.max(MIN_STATE_BYTES, Math.floor((limitBytes - BASE_MEMORY_BYTES) * RECORDS_SHARE));
}

/** Returns the most memory that the records can take before a process that may use `limitBytes` runs out of memory. */
export function computeStateCapacityBytes(limitBytes: number): number {
  return Math.max(MIN_STATE_BYTES, limitBytes - BASE_MEMORY_BYTES);
}

/**
 * Returns the memory that the process may use. That is the lowest of the configured limit, the container's limit
 * (cgroup v1 or v2) and the machine's memory.
 *
 * @param configuredLimitBytes The value of AETHEL_MEMORY_MAX, or null if it is not set.
 */
export function getMemoryLimitBytes(configuredLimitBytes: number | null = null): number {
  // Node reports 0 if there is no container limit.
  const constrainedBytes = process.constrainedMemory();
  const containerLimitBytes = constrainedBytes > 0 ? constrainedBytes : Infinity;
  return Math.min(configuredLimitBytes ?? Infinity, containerLimitBytes, totalmem());
}
