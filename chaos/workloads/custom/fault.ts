/**
 * Turns a fault that a user has defined with the functions `inject`, `heal` and `isActive` (see ./types.ts) into a kind
 * of fault that the lab can use like its built-in kinds. The lab calls `isActive` to verify that the fault has taken
 * effect, and later that it is gone.
 */
import type { Cluster } from '../../core/cluster.ts';
import { FaultError } from '../../core/fault.ts';
import type { EvidenceCheck, Fault } from '../../core/fault.ts';
import type { FaultKind } from '../../core/fault-kind.ts';
import { waitForAll } from '../../core/util/promises.ts';
import { StepFault } from '../../faults/parts/step-fault.ts';
import type { FunctionInvoker } from './host.ts';

/** How the lab calls the user's functions during one run. */
export interface FaultDependencies {
  readonly invoke: FunctionInvoker;
  /** Aborted when the run is interrupted. */
  readonly runSignal: AbortSignal | undefined;
}

/** How long each of the user's functions may take. The value is a guess. */
const FUNCTION_TIMEOUT_MS = 60_000;
/** After the run was interrupted, `heal` still gets this long to clean up. The value is a guess. */
const TIMEOUT_AFTER_INTERRUPT_MS = 10_000;
/** The report quotes at most this many characters of the result of `isActive`. */
const MAX_QUOTED_LENGTH = 300;

export function createCustomFaultKind(
  name: string,
  getDependencies: (cluster: Cluster) => FaultDependencies,
): FaultKind {
  return { name, create: ({ nodes = [] }, cluster) => createFault(name, nodes, getDependencies(cluster)) };
}

function createFault(
  name: string,
  nodes: readonly string[],
  { invoke, runSignal }: FaultDependencies,
): Fault {
  /**
   * Calls one of the user's functions for one node, the `victim`. Throws a FaultError if that function throws or times
   * out.
   */
  const callForNode = async (functionName: string, victim: string): Promise<unknown> => {
    const invocation = { path: ['faults', name, functionName], context: { victim } };
    const { outcome, value, error } = await invoke(invocation, createTimeoutSignal(runSignal));
    // The outcome `info` means that the effect of the call is unknown, as after an exception or a timeout.
    if (outcome === 'info') throw new FaultError(`${name}.${functionName} on ${victim}: ${error}`);

    // A function that returns false has the outcome `fail`, and no value.
    return outcome === 'ok' ? value : false;
  };

  const callForAllNodes = (functionName: string): Promise<readonly unknown[]> =>
    waitForAll(nodes.map((victim) => callForNode(functionName, victim)));

  const verifyIsActive = async (expectedResult: boolean): Promise<readonly EvidenceCheck[]> => {
    // If any call throws, its error stands in for the results of all nodes, so the verification fails.
    const results = await callForAllNodes('isActive').catch((error: unknown) =>
      nodes.map(() => String(error)),
    );
    return results.map((result, index) => {
      const quotedResult = JSON.stringify(result)?.slice(0, MAX_QUOTED_LENGTH);
      return {
        claim: `isActive() on ${nodes[index]} returns ${expectedResult} (it returned ${quotedResult})`,
        holds: result === expectedResult,
      };
    });
  };

  let isInjected = false;
  let healPromise: Promise<unknown> | undefined;
  return new StepFault({
    name,
    // `means` describes for the report how the fault is injected.
    means: `your inject() function, called for ${nodes.join(', ')}`,
    inject: async () => {
      await callForAllNodes('inject');
      isInjected = true;
    },
    checkActive: () => verifyIsActive(true),
    lift: async () => {
      // `lift` is the lab's name for undoing a fault. The lab may call it several times, but `heal` is called only
      // once.
      healPromise ??= callForAllNodes('heal');

      // After a failed `inject`, there may be nothing to undo, so an error of `heal` is ignored.
      if (isInjected) await healPromise;
      else await healPromise.catch(() => undefined);
    },
    checkHealed: () => verifyIsActive(false),
  });
}

/** Creates the signal that ends the wait for one call of a user's function. */
function createTimeoutSignal(runSignal: AbortSignal | undefined): AbortSignal {
  if (runSignal?.aborted) return AbortSignal.timeout(TIMEOUT_AFTER_INTERRUPT_MS);

  const signals = [AbortSignal.timeout(FUNCTION_TIMEOUT_MS)];
  if (runSignal !== undefined) signals.push(runSignal);
  return AbortSignal.any(signals);
}
