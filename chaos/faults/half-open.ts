/**
 * Defines the fault `half-open`. The open TCP connections to the selected nodes go silent for ever, while new
 * connections work. This happens when a NAT gateway or a firewall forgets its connections, or after a failover of an IP
 * address. Only a timeout or a keep-alive lets a client notice it.
 */
import type { FaultKind } from '../core/fault-kind.ts';
import { nodesSchema, portsSchema } from '../core/fault-spec.ts';
import type { InferSpec } from '../core/fault-spec.ts';
import { createFaultVerb } from '../core/scenario/verb.ts';
import type { Verb } from '../core/scenario/verb.ts';
import { findSourceProblem, resolveSources, SourceNames } from './parts/link-sources.ts';
import { requireCapability } from './parts/required-capability.ts';

/** The schemas of the fault's options. */
const fields = { nodes: nodesSchema, from: nodesSchema.optional(), ports: portsSchema };

const VERB_FIELDS = {
  from: SourceNames.describe(
    'Only connections that these services or nodes have opened are affected. The default is all other nodes.',
  ),
  ports: portsSchema,
};

const VERB: Verb = {
  ...createFaultVerb(VERB_FIELDS, (nodes, { from, ...options }, { layout }) => ({
    kind: 'half-open',
    nodes,
    ...resolveSources(from, layout),
    ...options,
  })),
  isInstant: true,
  findProblem: (stepFields, layout) => findSourceProblem(SourceNames.parse(stepFields['from']), layout),
};

export const halfOpen: FaultKind<InferSpec<typeof fields>> = {
  name: 'half-open',
  label: 'half-open connections',
  fields,
  needs: 'halfOpen',
  isInstant: true,
  verbs: { 'half-open': VERB },
  sweepVariants: {
    'half-open': {
      rank: 30,
      point: 'link',
      needs: 'internal',
      description: 'the open connections go silent for ever, while new connections work',
      isLong: true,
      isPermanent: true,
    },
  },
  docs: {
    does:
      'Drops all further packets of the TCP connections that other nodes have opened to the nodes. New connections ' +
      'work. If no connection is open, the fault waits up to 5 s for a request.',
    proof: 'At least one connection was still open when its packets began to be dropped.',
  },
  createExamples: (layout) => ({ 'two nodes': { nodes: layout.nodes.slice(0, 2) } }),
  create: (spec, { network }) => requireCapability(network?.halfOpen?.(spec)),
};
