/** The gap between two messages with fresh records. It grows with the load, so a busy cluster sends fewer of them. */
import type { GapOptions } from './options.ts';

/**
 * @param records what all members wrote within the sender's window
 * @param multiplier of local health, 1 to 9
 * @param busyWeight scales the gap that follows from the multiplier; ≥ 0
 * @returns ms, 0 to `gapMsMax`
 */
export function gapMs(options: GapOptions, records: number, multiplier: number, busyWeight = 1): number {
  const { calmRecords, recordGapMs, busyGapMs, gapMsMax } = options;
  const rateGapMs = recordGapMs * (records - calmRecords);
  return Math.min(gapMsMax, Math.max(rateGapMs, busyGapMs * (multiplier - 1) * busyWeight));
}
