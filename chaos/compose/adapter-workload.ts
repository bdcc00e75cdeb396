/**
 * Runs the lab's built-in clients against a compose project, from their first successful request to their final reads.
 *
 * If the target (the system under test) has an adapter, which tells the lab how to read and write keys, the clients use
 * that adapter. Otherwise they repeat the target's steady probe, which is a request that a healthy system serves.
 */
import { NotSteadyError } from '../core/run-context.ts';
import type { RunContext } from '../core/run-context.ts';
import { pollUntilNoProblem } from '../core/util/poll.ts';
import type { WorkloadClients, TargetWorkload } from '../core/workload.ts';
import { READBACK_EVENT } from '../workloads/adapter/operations.ts';
import type { Readback } from '../workloads/adapter/operations.ts';
import type { AdapterCall } from '../workloads/adapter/adapter-types.ts';
import { AdapterClients } from '../workloads/adapter/clients.ts';
import { BANK_CHECKERS } from '../workloads/adapter/index.ts';
import { createAdapterChecks } from './claims.ts';
import type { TargetCluster } from './cluster.ts';
import { sendProbe, isProbeSuccess } from './probe.ts';
import type { Probe } from './probe.ts';

// The four time limits below are generous estimates.

/** How long one round of final reads may take. */
const FINAL_READ_LIMIT_MS = 60_000;
/** How long the nodes' data may still differ after the clients have stopped. */
const SETTLE_LIMIT_MS = 15_000;
/**
 * After the last fault, the clients continue until every kind of request has succeeded again, but at most this long.
 */
const LATE_SUCCESS_LIMIT_MS = 10_000;
/** How long the adapter has, before the first fault, to show that its `write` overwrites a key. */
const OVERWRITE_LIMIT_MS = 10_000;

const POLL_INTERVAL_MS = 200;

/**
 * Creates the workload of the built-in clients, together with its checkers.
 *
 * @param findUnsupportedReason Returns why the target cannot test a claim, or null if it can.
 */
export function createAdapterWorkload(
  findUnsupportedReason?: (claim: string) => string | null,
): TargetWorkload {
  return {
    ...createAdapterChecks(findUnsupportedReason),
    open: (context, schedule) => {
      // The clients transfer money between accounts only if the run makes a claim about bank transfers.
      const hasBankClaim = BANK_CHECKERS.some(({ name }) => name in schedule.claims);
      return createClients(context, hasBankClaim);
    },
  };
}

/** Returns null if the target has neither an adapter nor a steady probe, so that the clients have nothing to send. */
function createClients(context: RunContext, hasBankClaim: boolean): WorkloadClients | null {
  const { history, signal } = context;
  const cluster = context.cluster as TargetCluster;
  const { target, servers, variables } = cluster;
  const adapter = target.createAdapter?.(cluster) ?? target.adapter;
  const steadyProbe = target.steady;
  if (adapter === null && steadyProbe === undefined) return null;

  const clients = new AdapterClients({
    ...context,
    target: { ...target, adapter },
    servers,
    variables,
    // The clients call this only if the target has no adapter, and the target then has a steady probe.
    sendProbe: (call) => sendSteadyProbe(steadyProbe ?? {}, call),
  });

  /** Returns null as soon as `findProblem` finds no problem, or the last problem when the time is over. */
  const waitForNoProblem = (
    budgetMs: number,
    findProblem: () => Promise<string | null>,
  ): Promise<string | null> =>
    pollUntilNoProblem(findProblem, { everyMs: POLL_INTERVAL_MS, budgetMs, signal });

  return {
    start: async () => {
      clients.start({ hasBank: hasBankClaim });
      await cluster.waitForPrecondition("the clients' requests were still failing", async () =>
        clients.findStartupProblem(),
      );
      if (adapter === null) return;

      const problem = await waitForNoProblem(OVERWRITE_LIMIT_MS, () => clients.findOverwriteProblem(adapter));
      if (problem !== null) {
        throw new NotSteadyError(
          `${problem}. The adapter's write must overwrite an existing key. If the system can only add data, ` +
            'replace the adapter with a workload that has the functions submit and list',
        );
      }
    },

    // The lab calls this just before it injects a fault. The result may hold callbacks for the fault's later phases.
    watch: ({ nodes }) => {
      clients.expectFault(nodes);
      // These clients need no such callbacks.
      return {};
    },

    // The lab calls this after the last fault has been healed, while the clients are still running.
    coolDown: async () => {
      await waitForNoProblem(LATE_SUCCESS_LIMIT_MS, async () => clients.findKindWithoutRecentSuccess());
    },

    stop: () => clients.stop(),

    readFinal: async () => {
      if (adapter === null) return;
      context.reportProgress('reading the final data from every node');

      // Read all nodes repeatedly, until they return the same data or the time is over. A readback is the data that one
      // node has returned.
      let lastReadbacks: readonly Readback[] = [];
      await waitForNoProblem(SETTLE_LIMIT_MS, async () => {
        const deadline = AbortSignal.any([signal, AbortSignal.timeout(FINAL_READ_LIMIT_MS)]);
        lastReadbacks = await Promise.all(
          servers.map((node) => clients.readFinalState(node, adapter, deadline)),
        );
        return clients.haveNodesConverged(lastReadbacks) ? null : 'the nodes return different data';
      });
      signal.throwIfAborted();

      // Only the last round of reads goes into the history, so the checkers do not see the earlier differences.
      const redactedReadbacks = lastReadbacks.map((readback) => clients.redactReadback(readback));
      for (const { at: readAt, node, ...nodeData } of redactedReadbacks) {
        history.add(READBACK_EVENT.createOp(nodeData, node), readAt);
      }
    },
  };
}

/**
 * Sends the steady probe to the node of the call.
 *
 * @returns The class of the HTTP status, such as `2xx`, or null if the probe is not an HTTP request.
 * @throws If the probe does not succeed.
 */
async function sendSteadyProbe(probe: Probe, call: AdapterCall): Promise<string | null> {
  const response = await sendProbe(call.node, probe, call.variables, call.signal);
  if (!isProbeSuccess(probe, response)) throw new Error(response);
  if (probe.http === undefined) return null;

  // For an HTTP probe, the response is a text that begins with the status code.
  const firstStatusDigit = response[0];
  return `${firstStatusDigit}xx`;
}
