/** A user's fault as a kind of fault. Its function `isActive` is the proof, both of the fault and of the heal. */
import type { Cluster } from '../../core/cluster.ts';
import { evidenceOf, FaultError } from '../../core/fault.ts';
import type { Evidence, Fault } from '../../core/fault.ts';
import type { FaultKind } from '../../core/fault-kind.ts';
import { poll, untilAborted } from '../../core/util/poll.ts';
import { allOrFirstError } from '../../core/util/settle.ts';
import { UNENDED } from './host.ts';
import type { Invoke } from './host.ts';

/** Guesses. */
const STEP_LIMIT_MS = 60_000;
const GONE = { everyMs: 250, budgetMs: 10_000 };

/** @param hostOn how to call the functions on this cluster, and the signal that interrupts its run */
export function customFault(
  name: string,
  hostOn: (cluster: Cluster) => readonly [Invoke, AbortSignal | undefined],
): FaultKind {
  return { name, make: ({ nodes = [] }, cluster) => faultOf(name, nodes, ...hostOn(cluster)) };
}

function faultOf(name: string, nodes: readonly string[], invoke: Invoke, interrupt?: AbortSignal): Fault {
  /** @returns what the function has returned for each node */
  const each = (step: string): Promise<readonly unknown[]> =>
    allOrFirstError(
      nodes.map(async (victim) => {
        // After an interruption, `heal` still gets a moment.
        const signal = interrupt?.aborted
          ? AbortSignal.timeout(GONE.budgetMs)
          : AbortSignal.any([AbortSignal.timeout(STEP_LIMIT_MS), ...(interrupt ? [interrupt] : [])]);
        const invoking = invoke({ path: ['faults', name, step], context: { victim } }, signal);
        const { outcome, value, error } = await untilAborted(invoking, signal).catch(() => UNENDED);
        if (outcome === 'info') throw new FaultError(`${name}.${step} on ${victim}: ${error}`);
        return outcome === 'ok' ? value : false;
      }),
    );
  const evidence = async (wanted: boolean): Promise<Evidence> => {
    const answers = await each('isActive').catch((error: unknown) => nodes.map(() => String(error)));
    const checks = answers.map((answer, i) => ({
      claim: `isActive on ${nodes[i]} is ${wanted} (${JSON.stringify(answer)?.slice(0, 300)})`,
      holds: answer === wanted,
    }));
    return evidenceOf(checks, { count: 0, bytes: 0 });
  };
  let lifting: Promise<number> | undefined;
  const lift = (): Promise<number> => (lifting ??= each('heal').then(Date.now));
  return {
    name,
    means: `your function inject, on ${nodes.join(', ')}`,
    inject: async () => {
      const beganAt = Date.now();
      await each('inject');
      return { beganAt, completeAt: Date.now() };
    },
    evidence: () => evidence(true),
    lift,
    heal: async () => {
      await lift().catch(() => undefined);
      return (
        (await poll(() => evidence(false).then((found) => (found.ok ? found : null)), GONE)) ??
        evidence(false)
      );
    },
  };
}
