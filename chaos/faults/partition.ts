/**
 * Defines the fault `partition`, which cuts the network links between nodes, on some ports or on all of them.
 *
 * A partition is described by drop rules: for each node, the list of nodes whose packets it drops. Stored schedules
 * call these rules `grudges`, as Jepsen does. The cluster's network implements the fault.
 */
import { z } from 'zod';
import type { FaultKind } from '../core/fault-kind.ts';
import type { FaultSpec, DropRules, InferSpec } from '../core/fault-spec.ts';
import { dropRulesSchema, nodesSchema, portsSchema } from '../core/fault-spec.ts';
import {
  createBridgePartition,
  splitIntoHalves,
  isolateNode,
  createMajoritiesRing,
  splitOffMinorityThird,
  cutIncomingTraffic,
  splitNodes,
} from '../core/partitions.ts';
import { ScenarioUnsupportedError } from '../core/run-context.ts';
import type { Verb } from '../core/scenario/verb.ts';
import { createFaultVerb } from '../core/scenario/verb.ts';
import { requireCapability } from './parts/required-capability.ts';

/** The schemas of the fault's options. */
const fields = {
  grudges: dropRulesSchema,
  ports: portsSchema,
  how: z
    .enum(['drop', 'reset'])
    .default('drop')
    .describe('`drop` discards packets silently, and `reset` sends a TCP reset to the sender.'),
  isolated: nodesSchema
    .optional()
    .describe("These nodes are also cut off from the project's services that are not nodes."),
};

/** In a ring partition, each node reaches only the nodes near it. With three nodes, no link would be cut. */
const MIN_RING_NODES = 4;

/** The options that all partition verbs accept: which ports are cut, and whether packets are dropped or rejected. */
const CUT_OPTIONS = { ports: portsSchema, how: z.enum(['drop', 'reset']).default('drop') };
type CutOptions = z.output<z.ZodObject<typeof CUT_OPTIONS>>;

/**
 * The verbs (keywords of scenario files) that create a partition. Each verb has a schema for its options, and a
 * function that computes the drop rules from the nodes that the scenario's step has selected.
 */
const VERBS: Readonly<Record<string, Verb>> = {
  // Separates the selected nodes from all others, in both directions or in one.
  isolate: createFaultVerb(
    {
      ...CUT_OPTIONS,
      direction: z
        .enum(['in', 'out'])
        .optional()
        .describe(
          '`in` drops only packets to the selected nodes, and `out` only ' +
            'packets from them. By default, both directions are cut.',
        ),
    },
    (selectedNodes, { direction, ...cutOptions }, { layout }) => {
      const otherNodes = layout.nodes.filter((node) => !selectedNodes.includes(node));
      if (direction === undefined) {
        const dropRules = splitNodes(layout.nodes, [selectedNodes, otherNodes]);
        return { ...createPartitionSpec(dropRules, cutOptions), isolated: selectedNodes };
      }

      const droppingNodes = direction === 'in' ? selectedNodes : otherNodes;
      return createPartitionSpec(cutIncomingTraffic(layout.nodes, ...droppingNodes), cutOptions);
    },
  ),

  // Splits the cluster into two halves, which can both still reach the selected node.
  bridge: createFaultVerb(CUT_OPTIONS, (selectedNodes, cutOptions, context) => {
    const bridgeNode = selectedNodes[0] ?? '';
    // `context.nodes` has only the nodes that clients use, so it may lack the selected node.
    const involvedNodes = new Set([...context.nodes, bridgeNode]);
    return createPartitionSpec(createBridgePartition([...involvedNodes], bridgeNode), cutOptions);
  }),

  // Splits the cluster into two halves that cannot reach each other.
  halves: createWholeClusterVerb(splitIntoHalves),

  // Arranges the nodes in a ring, in which every node reaches a different majority.
  ring: createWholeClusterVerb((nodeNames) => {
    if (nodeNames.length >= MIN_RING_NODES) return createMajoritiesRing(nodeNames);
    throw new ScenarioUnsupportedError(
      `a ring partition needs at least ${MIN_RING_NODES} nodes, but there are ` +
        `${nodeNames.length}. Add nodes, or use another partition, such as \`halves\``,
    );
  }),

  // Cuts every link. No groups are given, and a node that belongs to no group is isolated.
  mesh: createWholeClusterVerb((nodeNames) => splitNodes(nodeNames, [])),
};

export const partition: FaultKind<InferSpec<typeof fields>> = {
  name: 'partition',
  fields,
  // The cluster must be able to cut its network. The fault affects only links, and leaves the nodes running.
  needs: 'cut',
  effect: 'links',
  verbs: VERBS,
  // The variants that the lab tries when it searches for bugs, starting with the lowest `rank`:
  // - `victims` lists the roles of the nodes to select.
  // - `needsReplicas` means that the system must have at least three replicas.
  // - `only: 'random'` means that only the scenario `random` uses the variant.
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
    does: 'Drops the packets between the separated nodes, or rejects them with a TCP reset.',
    proof:
      'The firewall rules have blocked packets of the nodes. Probes ' +
      'between all nodes fail only on the cut links.',
  },
  // Returns example options for this fault, by name. In the names, "one" means that one node is isolated.
  createExamples: ({ nodes: nodeNames, ports: portRoles }) => {
    const [firstNode = '', secondNode = ''] = nodeNames;
    const firstPortOnly = portRoles.slice(0, 1);
    const examplesPerPort = Object.fromEntries(
      portRoles.map((role) => [
        `one, ${role}`,
        { grudges: isolateNode(nodeNames, firstNode), ports: [role] },
      ]),
    );

    return {
      ...examplesPerPort,
      one: { grudges: isolateNode(nodeNames, firstNode) },
      'one-way, one port': { grudges: cutIncomingTraffic(nodeNames, firstNode), ports: firstPortOnly },
      halves: { grudges: splitIntoHalves(nodeNames) },
      'minority third': { grudges: splitOffMinorityThird(nodeNames) },
      'bridge, one port': { grudges: createBridgePartition(nodeNames, secondNode), ports: firstPortOnly },
      'one, reset': { grudges: isolateNode(nodeNames, firstNode), how: 'reset' },
    };
  },
  create: (spec, { network }) => requireCapability(network?.cut?.(spec)),
};

/**
 * Creates a verb that partitions the whole cluster instead of selected nodes.
 *
 * @param computeDropRules Receives the names of all nodes that clients use, shuffled by the run's seed.
 */
function createWholeClusterVerb(computeDropRules: (nodeNames: readonly string[]) => DropRules): Verb {
  const verb = createFaultVerb(CUT_OPTIONS, (_selectedNodes, cutOptions, context) =>
    createPartitionSpec(computeDropRules(context.nodes), cutOptions),
  );
  return { ...verb, isClusterWide: true };
}

function createPartitionSpec(dropRules: DropRules, cutOptions: CutOptions): FaultSpec {
  return { kind: 'partition', grudges: dropRules, ...cutOptions };
}
