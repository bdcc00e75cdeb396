/** Drops the answers of the resolver: nodes cannot look up any name. */
import type { FaultKind } from '../core/fault-kind.ts';
import type { NodesSpec } from '../core/fault-spec.ts';
import { offered } from './parts/offered.ts';

export const dns: FaultKind<NodesSpec> = {
  name: 'dns',
  label: 'no name resolution',
  needs: 'dns',
  exploreVariants: { dns: { victims: ['one'], only: 'random' } },
  docs: {
    does: 'Drops the answers of the DNS server.',
    proof: 'Names do not resolve. After the heal, they do.',
  },
  createExamples: ({ nodes: [first] }) => ({ 'one node': { nodes: [first] } }),
  create: (spec, { network }) => offered(network?.dns?.(spec)),
};
