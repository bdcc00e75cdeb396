/**
 * Checks that network faults block exactly the connections that they are meant to block. A probe is an attempt to
 * connect from one node to a port of another node, and the probe matrix is the set of these attempts for all pairs of
 * nodes. Backends use the result as evidence that a fault has taken effect or has been healed.
 *
 * This folder holds the backends, which run nodes and apply faults to them, and the helpers that they share. Start with
 * ./docker/cluster.ts for containers, ./proxy/proxy.ts for the proxy between nodes, and ./reaper.ts for the clean-up
 * after the lab is killed.
 */
import type { EvidenceCheck } from '../core/fault.ts';

/** On a busy machine, a single probe may time out by chance, so a matrix with an unexpected result is repeated. */
const MAX_ATTEMPTS = 3;

/**
 * How long to wait for a fault to affect packets of the system under test, as opposed to the lab's probes. The wait is
 * long because a node that has given up on a peer tries to reconnect only every few seconds.
 */
export const TARGET_TRAFFIC_POLLING = { everyMs: 250, budgetMs: 5_000 };

/** The outcome of an attempt to connect. `silent` means that no response arrived in time. */
export type ProbeReach = 'open' | 'refused' | 'silent';

/** The result of one probe. */
export interface ProbeResult {
  readonly isExpected: boolean;
  /** Describes the probe and its outcome. The report shows this text only if the outcome was unexpected. */
  readonly description: string;
}

/**
 * Runs the probes until all of them have the expected result, at most three times, and reports the last attempt.
 *
 * @param runProbes Runs every probe once.
 * @param scopeDescription Describes for the report which nodes and ports are probed.
 */
export async function checkProbeMatrix(
  runProbes: () => Promise<readonly ProbeResult[]>,
  scopeDescription: string,
): Promise<EvidenceCheck> {
  for (let attempt = 1; ; attempt += 1) {
    const results = await runProbes();
    const unexpectedResults = results.filter((result) => !result.isExpected);

    if (unexpectedResults.length === 0) {
      return {
        claim: `all ${results.length} probes found the expected result (${scopeDescription}; attempts: ${attempt})`,
        // A matrix without probes proves nothing.
        holds: results.length > 0,
      };
    }

    if (attempt >= MAX_ATTEMPTS) {
      const descriptions = unexpectedResults.map((result) => result.description);
      return { claim: `connection probes had unexpected results: ${descriptions.join('; ')}`, holds: false };
    }
  }
}
