/**
 * Combines the faults of several nodes into one fault that affects all of them at once. The combined fault is in effect
 * when it has reached the last node. Its evidence (the checks that show its effect) passes only if it passes on every
 * node.
 */
import { createEvidence } from '../../core/fault.ts';
import type { Evidence, EvidenceOptions, Fault, InjectionTimes } from '../../core/fault.ts';
import { waitForAll } from '../../core/util/promises.ts';

/**
 * Creates a fault for each of the named nodes, and combines these faults into a single fault.
 *
 * @param names The names of the nodes to affect. There must be at least one.
 * @param nodes All nodes of the cluster. Other objects with a name, such as disks, work too.
 * @throws RangeError if no name matches a node.
 */
export function createFaultPerNode<T extends { readonly name: string }>(
  names: readonly string[],
  nodes: readonly T[],
  createFault: (node: T) => Fault,
): Fault {
  const selectedNodes = nodes.filter((node) => names.includes(node.name));
  const [firstFault, ...otherFaults] = selectedNodes.map(createFault);
  if (firstFault === undefined)
    throw new RangeError(
      `none of the fault's nodes (${names.join(', ')}) exists. Check the node names in the step`,
    );
  return otherFaults.length === 0 ? firstFault : new CompositeFault([firstFault, ...otherFaults]);
}

/** A fault that forwards each call to all its parts in parallel, and merges their results. */
class CompositeFault implements Fault {
  readonly name: string;
  readonly mechanism: string;
  readonly #parts: readonly Fault[];

  constructor(parts: readonly [Fault, ...Fault[]]) {
    this.name = parts[0].name;
    this.mechanism = parts.map((part) => part.mechanism).join('; ');
    this.#parts = parts;
  }

  async inject(options?: EvidenceOptions): Promise<InjectionTimes> {
    const timesPerPart = await waitForAll(this.#parts.map((part) => part.inject(options)));
    return {
      beganAt: Math.min(...timesPerPart.map(({ beganAt }) => beganAt)),
      completeAt: Math.max(...timesPerPart.map(({ completeAt }) => completeAt)),
    };
  }

  async collectEvidence(options?: EvidenceOptions): Promise<Evidence> {
    const evidencePerPart = await waitForAll(this.#parts.map((part) => part.collectEvidence(options)));
    return mergeEvidence(evidencePerPart);
  }

  /** Removes all parts without checking that they are gone, and returns the time at which the last part ended. */
  async lift(): Promise<number> {
    const liftTimes = await waitForAll(this.#parts.map((part) => part.lift()));
    return Math.max(...liftTimes);
  }

  /** Removes all parts, and collects evidence that they are gone. */
  async heal(options?: EvidenceOptions): Promise<Evidence> {
    const evidencePerPart = await waitForAll(this.#parts.map((part) => part.heal(options)));
    return mergeEvidence(evidencePerPart);
  }
}

/** Concatenates the checks of all parts, and adds up the packets and bytes that the parts have dropped. */
function mergeEvidence(evidencePerPart: readonly Evidence[]): Evidence {
  const checks = evidencePerPart.flatMap((evidence) => evidence.checks);
  const droppedPackets = evidencePerPart.reduce((sum, evidence) => sum + evidence.dropped, 0);
  const droppedBytes = evidencePerPart.reduce((sum, evidence) => sum + evidence.droppedBytes, 0);
  return createEvidence(checks, { count: droppedPackets, bytes: droppedBytes });
}
