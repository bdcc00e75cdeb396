/** Decides whether to blame the node or the fault injection when a step of a fault fails. */
import { errorMessage } from '../util/error-message.ts';
import { NodeStartError } from '../cluster.ts';
import { FaultError } from '../fault.ts';
import type { Fault } from '../fault.ts';
import { LimitExceededError } from '../lab.ts';

/** Every backend waits at most this long for a start. */
const START_LIMIT_MS = 60_000;

/** The same fault. Its steps throw LimitExceededError if a node is to blame, and FaultError if the fault is. */
export function blaming(fault: Fault): Fault {
  return {
    name: fault.name,
    means: fault.means,
    inject: (options) => blamed(fault.inject(options)),
    evidence: (options) => blamed(fault.evidence(options)),
    lift: () => blamed(fault.lift()),
    heal: (options) => fault.heal(options),
  };
}

/** A node that does not restart has failed. Any other error is the fault's own, and leaves the fault unproven. */
async function blamed<T>(happening: Promise<T>): Promise<T> {
  try {
    return await happening;
  } catch (error) {
    if (error instanceof NodeStartError)
      throw new LimitExceededError(`${error.node} to restart`, START_LIMIT_MS, error.message);
    if (error instanceof FaultError) throw error;
    throw new FaultError(errorMessage(error), { cause: error });
  }
}
