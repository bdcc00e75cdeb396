/** A user's fault as a kind of fault. Its function `isActive` is the proof, both of the fault and of the heal. */
import type { Cluster } from '../../core/cluster.ts';
import { FaultError } from '../../core/fault.ts';
import type { EvidenceCheck, Fault } from '../../core/fault.ts';
import type { FaultKind } from '../../core/fault-kind.ts';
import { allOrFirstError } from '../../core/util/settle.ts';
import { StepFault } from '../../faults/parts/steps.ts';
import type { Invoke } from './host.ts';

/** Guesses. */
const STEP_LIMIT_MS = 60_000;
const INTERRUPTED_LIMIT_MS = 10_000;

/** @param hostOn how to call the functions on this cluster, and the signal that interrupts its run */
export function customFault(
  name: string,
  hostOn: (cluster: Cluster) => readonly [Invoke, AbortSignal | undefined],
): FaultKind {
  return { name, create: ({ nodes = [] }, cluster) => faultOf(name, nodes, ...hostOn(cluster)) };
}

function faultOf(name: string, nodes: readonly string[], invoke: Invoke, interrupt?: AbortSignal): Fault {
  /** @returns what the function has returned for each node */
  const each = (step: string): Promise<readonly unknown[]> =>
    allOrFirstError(
      nodes.map(async (victim) => {
        // After an interruption, `heal` still gets a moment.
        const signal = interrupt?.aborted
          ? AbortSignal.timeout(INTERRUPTED_LIMIT_MS)
          : AbortSignal.any([AbortSignal.timeout(STEP_LIMIT_MS), ...(interrupt ? [interrupt] : [])]);
        const { outcome, value, error } = await invoke(
          { path: ['faults', name, step], context: { victim } },
          signal,
        );
        if (outcome === 'info') throw new FaultError(`${name}.${step} on ${victim}: ${error}`);
        return outcome === 'ok' ? value : false;
      }),
    );
  const checks = async (wanted: boolean): Promise<readonly EvidenceCheck[]> => {
    const answers = await each('isActive').catch((error: unknown) => nodes.map(() => String(error)));
    return answers.map((answer, i) => ({
      claim: `isActive on ${nodes[i]} is ${wanted} (${JSON.stringify(answer)?.slice(0, 300)})`,
      holds: answer === wanted,
    }));
  };
  let isInjected = false;
  let lifting: Promise<unknown> | undefined;
  return new StepFault({
    name,
    means: `your function inject, on ${nodes.join(', ')}`,
    inject: async () => {
      await each('inject');
      isInjected = true;
    },
    checkActive: () => checks(true),
    lift: async () => {
      // `heal` is called once. After a failed `inject`, it may fail for want of anything to undo.
      lifting ??= each('heal');
      await (isInjected ? lifting : lifting.catch(() => undefined));
    },
    checkHealed: () => checks(false),
  });
}
