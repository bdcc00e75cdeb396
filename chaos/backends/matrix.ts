/**
 * A matrix of probes, which must find exactly the connections that all active faults intend to be dead. On a busy
 * machine, a single answer may be late.
 */
import type { EvidenceCheck } from '../core/fault.ts';

const LOOKS_MAX = 3;

/** How long to wait for the project's own packets. A node that has given up on a peer dials only every few seconds. */
export const OWN_TRAFFIC = { everyMs: 250, budgetMs: 5_000 };

export type ProbeReach = 'open' | 'refused' | 'silent';

/** The result of one probe. `found` describes it if it was unexpected. */
export interface Cell {
  readonly isAsWanted: boolean;
  readonly found: string;
}

/** @param look runs all probes once. @param everything describes what is probed */
export async function checkProbeMatrix(
  look: () => Promise<readonly Cell[]>,
  everything: string,
): Promise<EvidenceCheck> {
  for (let looks = 1; ; looks += 1) {
    const cells = await look();
    const unlike = cells.filter(({ isAsWanted }) => !isAsWanted);
    if (unlike.length > 0 && looks < LOOKS_MAX) continue;
    return {
      claim:
        unlike.length === 0
          ? `all ${cells.length} probes found the expected result (${everything}; attempts: ${looks})`
          : `probes found: ${unlike.map(({ found }) => found).join('; ')}`,
      // A matrix without probes proves nothing.
      holds: unlike.length === 0 && cells.length > 0,
    };
  }
}
