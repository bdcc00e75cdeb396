/**
 * Computes the pause between two messages with new records, for gossip (gossip-batcher.ts) and for direct pushes
 * (pushes.ts). The pause grows with the load, so that a busy cluster sends fewer and larger messages.
 */
import type { SendPauseOptions } from './options.ts';

/**
 * Returns the pause, which lies between 0 and `options.maxPauseMs`. It is the longer of two pauses: one for the write
 * rate of the cluster, and one for the overload of this node.
 *
 * @param recentRecordCount The number of records that all members wrote within the caller's measuring window.
 * @param healthMultiplier The measure of this node's overload, from 1 (none) to 9. See local-health.ts.
 * @param overloadWeight A factor of at least 0 for the pause that is caused by overload.
 */
export function computeSendPauseMs(
  options: SendPauseOptions,
  recentRecordCount: number,
  healthMultiplier: number,
  overloadWeight = 1,
): number {
  // At a low rate, the first pause is negative. The second pause is never negative, so neither is the result.
  const pauseForRateMs = options.pausePerRecordMs * (recentRecordCount - options.maxRecordsWithoutPause);
  const pauseForOverloadMs = options.pausePerOverloadPointMs * (healthMultiplier - 1) * overloadWeight;
  return Math.min(options.maxPauseMs, Math.max(pauseForRateMs, pauseForOverloadMs));
}
