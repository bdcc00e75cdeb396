/** Freezes nodes. Their sockets stay open, but nothing answers until they resume. */
import { z } from 'zod';
import type { FreezeMethod } from '../core/cluster.ts';
import type { FaultKind } from '../core/fault-kind.ts';
import type { InferSpec } from '../core/fault-spec.ts';
import { nodes } from '../core/fault-spec.ts';
import { onProcesses } from './parts/process.ts';
import type { ProcessSteps } from './parts/process.ts';

const fields = {
  nodes,
  how: z
    .enum(['sigstop', 'cgroup'])
    .optional()
    .describe('default: the freezer of its control group, if it has one'),
};

/** Far longer than a healthy node needs to answer, but short enough for a check in every round. */
const SILENT_MS = 250;

export const freeze: FaultKind<InferSpec<typeof fields>> = {
  name: 'freeze',
  label: 'frozen',
  fields,
  effect: 'frozen',
  exploreVariants: { freeze: { rank: 7, victims: ['leader', 'majority', 'follower'] } },
  sweepVariants: {
    freeze: { rank: 10, point: 'service', description: 'it is frozen for 2 s', holdMs: 2_000 },
  },
  docs: {
    does: 'Uses the cgroup freezer, or sends SIGSTOP.',
    proof: 'The port of the node accepts connections, but nothing answers.',
  },
  createExamples: ({ nodes: [first] }) => ({
    signal: { nodes: [first], how: 'sigstop' },
    'control group': { nodes: [first], how: 'cgroup' },
  }),
  findUnsupportedReason: ({ how, nodes: names }, cluster) => {
    const methods = cluster.nodes[0]?.freezeMethods;
    if (methods === undefined || (how === undefined ? methods.length > 0 : methods.includes(how)))
      return null;

    const withoutFreezer =
      how === 'sigstop' ? null : (cluster.explainMissingCapability?.('freeze', names) ?? null);
    if (withoutFreezer !== null) return withoutFreezer;
    if (methods.length === 0) return 'this system cannot freeze processes; run the nodes in containers';
    return `these nodes can be frozen only by ${methods.join(' or ')}`;
  },
  create: (spec, cluster) =>
    onProcesses(spec.nodes, cluster, stepsOf(spec.how ?? cluster.nodes[0]?.freezeMethods[0])),
};

function stepsOf(how: FreezeMethod | undefined): ProcessSteps {
  return {
    kind: 'freeze',
    means: how === 'sigstop' ? 'SIGSTOP to every process of' : 'the control group freezer stops',
    inject: (node) => node.freeze(how),
    heal: (node) => node.thaw(),
    check: (node, { state }) => ({
      claim: `${node}: its processes are stopped`,
      holds: state === 'frozen',
    }),
    port: { wanted: 'silent', limitMs: SILENT_MS },
  };
}
