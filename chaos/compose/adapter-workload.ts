/** The workload of a target's adapter, or of its steady probe: from the first success to the final reads. */
import { NotSteadyError } from '../core/lab.ts';
import type { RunContext } from '../core/lab.ts';
import { pollProblem } from '../core/util/poll.ts';
import type { WorkloadClients, TargetWorkload } from '../core/workload.ts';
import { READBACK } from '../workloads/adapter/adapter-lines.ts';
import type { Readback } from '../workloads/adapter/adapter-lines.ts';
import { AdapterClients } from '../workloads/adapter/clients.ts';
import { OF_BANK } from '../workloads/adapter/index.ts';
import { adapterChecks } from './claims.ts';
import type { TargetCluster } from './cluster.ts';
import { ask, isOk } from './probe.ts';

/** Guesses, all generous. */
const READ_LIMIT_MS = 60_000;
/** How long nodes may still differ after the clients have stopped. */
const SETTLE_LIMIT_MS = 15_000;
/** How much longer clients continue while some kind of request has not succeeded since the last fault. */
const LATE_SUCCESS_LIMIT_MS = 10_000;
const OVERWRITE_LIMIT_MS = 10_000;
const LOOK_EVERY_MS = 200;

/** @param findUnsupportedReason see `adapterChecks` */
export function adapterWorkload(findUnsupportedReason?: (claim: string) => string | null): TargetWorkload {
  return {
    ...adapterChecks(findUnsupportedReason),
    open: (lab, schedule) =>
      clientsOf(
        lab,
        OF_BANK.some(({ name }) => name in schedule.claims),
      ),
  };
}

function clientsOf(lab: RunContext, hasBank: boolean): WorkloadClients | null {
  const { history, signal } = lab;
  const cluster = lab.cluster as TargetCluster;
  const { target, servers, variables } = cluster;
  const { adapter, steady } = target;
  if (adapter === null && steady === undefined) return null;
  const clients = new AdapterClients({
    ...lab,
    target,
    servers,
    variables,
    probe: async (call) => {
      const answer = await ask(call.node, steady ?? {}, call.variables, call.signal);
      if (!isOk(steady ?? {}, answer)) throw new Error(answer);
      return steady?.http === undefined ? null : `${answer[0]}xx`;
    },
  });
  const until = (budgetMs: number, question: () => Promise<string | null>): Promise<string | null> =>
    pollProblem(question, { everyMs: LOOK_EVERY_MS, budgetMs, signal });
  return {
    start: async () => {
      clients.start({ hasBank });
      await cluster.require('no request succeeds', async () => clients.whyNotServed());
      const problem = adapter && (await until(OVERWRITE_LIMIT_MS, () => clients.whyNoOverwrite(adapter)));
      if (problem !== null)
        throw new NotSteadyError(
          `${problem}. The adapter's write must overwrite a key; for a system that only adds, ` +
            'write a workload with submit and list',
        );
    },
    watch: ({ nodes }) => (clients.expectFault(nodes), {}),
    coolDown: async () => void (await until(LATE_SUCCESS_LIMIT_MS, async () => clients.whyNoLateSuccess())),
    stop: () => clients.stop(),
    // Reads until all nodes show the same, or the time is over. Only the last round counts for the new keys.
    readFinal: async () => {
      if (adapter === null) return;
      lab.progress('final reads');
      let finals: readonly Readback[] = [];
      await until(SETTLE_LIMIT_MS, async () => {
        const deadline = AbortSignal.any([signal, AbortSignal.timeout(READ_LIMIT_MS)]);
        finals = await Promise.all(servers.map((node) => clients.readFinal(node, adapter, deadline)));
        return clients.areSettled(finals) ? null : 'the nodes differ';
      });
      signal.throwIfAborted();
      for (const { at, node, ...shown } of finals.map((one) => clients.redacted(one)))
        history.add(READBACK.op(shown, node), at);
    },
  };
}
