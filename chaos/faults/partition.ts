/** Cuts links: a node drops all packets of the nodes against which it holds a grudge, on some ports or all. */
import { z } from 'zod';
import type { FaultKind } from '../core/fault-kind.ts';
import type { FaultSpec, Grudges, InferSpec } from '../core/fault-spec.ts';
import { grudges, nodes, ports } from '../core/fault-spec.ts';
import {
  bridge,
  halves,
  isolate,
  majoritiesRing,
  minorityThird,
  oneWay,
  splitNodes,
} from '../core/grudges.ts';
import { ScenarioUnsupportedError } from '../core/lab.ts';
import type { Verb } from '../core/scenario/verb.ts';
import { faultVerb } from '../core/scenario/verb.ts';
import { offered } from './parts/offered.ts';

const fields = {
  grudges,
  ports,
  how: z
    .enum(['drop', 'reset'])
    .default('drop')
    .describe('drop: silence. reset: the sender gets a TCP reset'),
  isolated: nodes.optional().describe("also cut off from the project's services that are no nodes"),
};

/** In a ring of three nodes, nothing would be cut. */
const RING_MIN = 4;

const CUT = { ports, how: z.enum(['drop', 'reset']).default('drop') };

const VERBS: Readonly<Record<string, Verb>> = {
  isolate: faultVerb(
    { ...CUT, direction: z.enum(['in', 'out']).optional().describe('only packets to them, or from them') },
    (names, { direction, ...cut }, { layout }) => {
      const others = layout.nodes.filter((node) => !names.includes(node));
      if (direction === undefined)
        return { ...specOf(splitNodes(layout.nodes, [names, others]), cut), isolated: names };
      return specOf(oneWay(layout.nodes, ...(direction === 'in' ? names : others)), cut);
    },
  ),
  bridge: faultVerb(CUT, ([between = ''], cut, { nodes: names }) =>
    specOf(bridge([...new Set([...names, between])], between), cut),
  ),
  halves: shape(halves),
  ring: shape((names) => {
    if (names.length >= RING_MIN) return majoritiesRing(names);
    throw new ScenarioUnsupportedError(`a ring of majorities needs ${RING_MIN} nodes, not ${names.length}`);
  }),
  mesh: shape((names) => splitNodes(names, [])),
};

export const partition: FaultKind<InferSpec<typeof fields>> = {
  name: 'partition',
  fields,
  needs: 'cut',
  effect: 'links',
  verbs: VERBS,
  exploreVariants: {
    isolate: { rank: 4, verb: 'isolate', victims: ['leader', 'follower', 'minority'] },
    'one-way': { rank: 8, verb: 'isolate', fields: { direction: 'in' }, victims: ['leader', 'follower'] },
    bridge: { rank: 9, verb: 'bridge', victims: ['follower', 'leader'], needsReplicas: true },
    mesh: { rank: 10, verb: 'mesh', victims: ['all'], needsReplicas: true },
    reset: { rank: 11, verb: 'isolate', fields: { how: 'reset' }, victims: ['leader'] },
    halves: { verb: 'halves', victims: ['all'], needsReplicas: true, only: 'random' },
    ring: { verb: 'ring', victims: ['all'], needsReplicas: true, only: 'random' },
  },
  docs: {
    does: 'Drops the packets between the separated nodes, or answers them with a TCP reset.',
    proof:
      'The rules have stopped packets of the nodes. Probes between all nodes fail only on the cut links.',
  },
  createExamples: ({ nodes: names, ports: roles }) => {
    const [[first = '', second = ''], one] = [names, roles.slice(0, 1)];
    return {
      ...Object.fromEntries(
        roles.map((role) => [`one, ${role}`, { grudges: isolate(names, first), ports: [role] }]),
      ),
      one: { grudges: isolate(names, first) },
      'one-way, one port': { grudges: oneWay(names, first), ports: one },
      halves: { grudges: halves(names) },
      'minority third': { grudges: minorityThird(names) },
      'bridge, one port': { grudges: bridge(names, second), ports: one },
      'one, reset': { grudges: isolate(names, first), how: 'reset' },
    };
  },
  create: (spec, { network }) => offered(network?.cut?.(spec)),
};

/** A partition of all nodes that clients use, in the order of the seed. */
function shape(grudgesOf: (names: readonly string[]) => Grudges): Verb {
  return { ...faultVerb(CUT, (_all, cut, context) => specOf(grudgesOf(context.nodes), cut)), isForAll: true };
}

function specOf(held: Grudges, cut: z.output<z.ZodObject<typeof CUT>>): FaultSpec {
  return { kind: 'partition', grudges: held, ...cut };
}
