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
  // These variants are tried when the lab generates random faults to search for bugs.
  exploreVariants: { dns: { victims: ['one'], only: 'random' } },
  docs: {
    does: 'Drops the responses of the DNS server.',
    proof: 'Names do not resolve during the fault, and resolve again after the fault is healed.',
  },
  createExamples: (layout) => ({ 'one node': { nodes: [layout.nodes[0]] } }),
  create: (spec, { network }) => requireCapability(network?.dns?.(spec)),
};
