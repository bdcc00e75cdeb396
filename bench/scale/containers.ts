/** Nodes in the lab's containers, cut apart by the lab's partition. */
import { withFaults } from '../../gate/cluster/open.ts';
import { splitNodes } from '../../chaos/core/grudges.ts';
import { Nemesis } from '../../chaos/core/nemesis/nemesis.ts';
import { standaloneLab } from '../../chaos/core/standalone-lab.ts';
import { LatticeClient } from '../../gate/cluster/client.ts';
import { startContainerCluster } from '../../gate/cluster/containers/cluster.ts';
import type { LatticeContainer } from '../../gate/cluster/containers/node.ts';
import { newRunId } from '../nodes.ts';
import { CLIENT_OPTIONS, type Fleet, type FleetNode, type FleetOptions } from './fleet.ts';

/** Probes between all pairs would cost more than the nodes. The suite checks the effect of the cut itself. */
const NO_PROBES = { probes: false, proofLimitMs: 0 };
const NODE_STATUS = 'cat "$(grep -l MainThread /proc/[0-9]*/status | head -n 1)"';

export async function startContainers({
  nodes: count,
  minority,
  env,
  sandbox,
}: FleetOptions): Promise<Fleet> {
  const cluster = withFaults(
    await startContainerCluster({ nodes: 1, runId: newRunId('scale'), env, signal: sandbox.signal }),
  );
  const nodes = Array.from({ length: count }, (_, i): FleetNode => {
    const node = (): LatticeContainer => {
      const made = cluster.nodes[i];
      if (made === undefined) throw new RangeError(`node ${i + 1} was not started`);
      return made;
    };
    return {
      client: new LatticeClient(() => node().url, cluster.apiToken, CLIENT_OPTIONS),
      start: () => (i < cluster.nodes.length ? node().start() : cluster.grow()),
      kill: () => node().kill(),
      cpuMs: () => node().cpuMs(),
      procStatus: () => node().runInside(NODE_STATUS),
    };
  });
  return {
    nodes,
    cut: async () => {
      const names = cluster.nodes.map(({ name }) => name);
      const grudges = splitNodes(names, [names.slice(0, minority), names.slice(minority)]);
      const spec = { kind: 'partition', grudges, how: 'drop' } as const;
      const nemesis = new Nemesis(standaloneLab(cluster), [], NO_PROBES);
      const cut = await nemesis.inject({ do: 'fault', id: 1, at: 0, holdMs: 0, spec });
      if (cut.begunAt === null) throw new Error(`the cut failed: ${(await cut.heal()).doubts.join('; ')}`);
      return async () => {
        const { inForce } = await cut.heal();
        if (inForce === null) throw new Error('the counters of the cut could not be read');
        return inForce.dropped;
      };
    },
    close: async () => {
      const { leftovers } = await cluster.close();
      if (leftovers.length > 0) throw new Error(`left behind: ${leftovers.join(', ')}`);
    },
  };
}
