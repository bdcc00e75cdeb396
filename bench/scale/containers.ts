/**
 * Runs the nodes of the scale benchmark in Docker containers. The chaos lab (the fault-injection package in chaos/)
 * starts the containers and injects the network partition.
 */
import { withFaults } from '../../gate/cluster/open.ts';
import { splitNodes } from '../../chaos/core/grudges.ts';
import { Nemesis } from '../../chaos/core/nemesis/nemesis.ts';
import { standaloneLab } from '../../chaos/core/standalone-lab.ts';
import { LatticeClient } from '../../gate/cluster/client.ts';
import { startContainerCluster } from '../../gate/cluster/containers/cluster.ts';
import type { LatticeContainer } from '../../gate/cluster/containers/node.ts';
import { newRunId } from '../nodes.ts';
import {
  CLIENT_OPTIONS,
  type Fleet,
  type FleetNode,
  type FleetOptions,
  type PartitionHealer,
} from './fleet.ts';

/**
 * These options stop the lab from verifying the partition. Its probes between all pairs of nodes would load the machine
 * more than the nodes do, and the benchmark checks the effect of the partition itself.
 */
const NO_PROBES = { probes: false, proofLimitMs: 0 };
/** A shell command that prints /proc/PID/status of the container's Node.js process, whose name is "MainThread". */
const PRINT_PROC_STATUS_COMMAND = 'cat "$(grep -l MainThread /proc/[0-9]*/status | head -n 1)"';

/** Starts a cluster with one container. Each further container is created when its node is first started. */
export async function startContainers(options: FleetOptions): Promise<Fleet> {
  const { nodes: nodeCount, minority: minoritySize, env, sandbox } = options;
  const runId = newRunId('scale');
  const containerCluster = await startContainerCluster({ nodes: 1, runId, env, signal: sandbox.signal });
  const cluster = withFaults(containerCluster);

  const createFleetNode = (nodeIndex: number): FleetNode => {
    const getContainer = (): LatticeContainer => {
      const container = cluster.nodes[nodeIndex];
      if (container === undefined) throw new RangeError(`node ${nodeIndex + 1} was not started`);
      return container;
    };

    return {
      client: new LatticeClient(() => getContainer().url, cluster.apiToken, CLIENT_OPTIONS),
      start: () => {
        const hasContainer = nodeIndex < cluster.nodes.length;
        return hasContainer ? getContainer().start() : cluster.grow();
      },
      kill: () => getContainer().kill(),
      cpuMs: () => getContainer().cpuMs(),
      procStatus: () => getContainer().runInside(PRINT_PROC_STATUS_COMMAND),
    };
  };

  return {
    nodes: Array.from({ length: nodeCount }, (_, nodeIndex) => createFleetNode(nodeIndex)),
    cut: () => injectPartition(cluster, minoritySize),
    close: async () => {
      const { leftovers } = await cluster.close();
      if (leftovers.length > 0) throw new Error(`left behind: ${leftovers.join(', ')}`);
    },
  };
}

/** Drops all packets between the first `minoritySize` nodes and the other nodes. */
async function injectPartition(
  cluster: Parameters<typeof standaloneLab>[0],
  minoritySize: number,
): Promise<PartitionHealer> {
  const nodeNames = cluster.nodes.map(({ name }) => name);
  const minorityNames = nodeNames.slice(0, minoritySize);
  const majorityNames = nodeNames.slice(minoritySize);
  const dropRules = splitNodes(nodeNames, [minorityNames, majorityNames]);
  const spec = { kind: 'partition', grudges: dropRules, how: 'drop' } as const;

  // The nemesis is the part of the lab that injects and heals faults.
  const nemesis = new Nemesis(standaloneLab(cluster), [], NO_PROBES);
  const fault = await nemesis.inject({ do: 'fault', id: 1, at: 0, holdMs: 0, spec });
  if (fault.begunAt === null) {
    const { doubts: problems } = await fault.heal();
    throw new Error(`the cut failed: ${problems.join('; ')}`);
  }

  return async () => {
    const { inForce: evidence } = await fault.heal();
    if (evidence === null) throw new Error('the counters of the cut could not be read');
    return evidence.dropped;
  };
}
