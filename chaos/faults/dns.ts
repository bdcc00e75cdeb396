/**
 * Defines the fault `dns`, which drops the responses of the DNS server, so that the selected nodes cannot resolve any
 * name. The cluster's network implements the fault.
 */
import type { FaultKind } from '../core/fault-kind.ts';
import type { NodesSpec } from '../core/fault-spec.ts';
import { requireCapability } from './parts/required-capability.ts';

export const dns: FaultKind<NodesSpec> = {
  name: 'dns',
  label: 'no name resolution',
  needs: 'dns',
  // The scenario `random` may inject this fault, on one random node. The command `explore` may not, because it overlaps
  // faults, and a second fault would spoil the evidence for this one.
  exploreVariants: { dns: { victims: ['one'], only: 'random' } },
  docs: {
    does: 'Drops the responses of the DNS server.',
    proof: 'Names do not resolve during the fault, and resolve again after the fault is healed.',
  },
  createExamples: (layout) => ({ 'one node': { nodes: [layout.nodes[0]] } }),
  // `requireCapability` throws if the cluster's network does not implement this fault.
  create: (spec, { network }) => requireCapability(network?.dns?.(spec)),
};
