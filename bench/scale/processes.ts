/**
 * Runs the nodes of the scale benchmark as local processes. The set of all these nodes is called the fleet.
 *
 * All nodes connect from 127.0.0.1, so a network partition cannot distinguish them by address. The nodes on the two
 * sides of the partition therefore run with different Unix group ids. nftables drops the packets that a socket of one
 * group sends to a port of the other side, and from then on also the responses on that connection. This requires root.
 */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { HttpNodeClient } from '../../gate/cluster/client.ts';
import { buildNode } from '../build.ts';
import { assertNftablesUsable, installTable } from '../nft-table.ts';
import { API_TOKEN, reservePorts, spawnNode, getNodeUrl, type NodePorts } from '../nodes.ts';
import { readProcessCpuMs } from '../process-stats.ts';
import { stopProcess } from '../sandbox.ts';
import {
  CLIENT_OPTIONS,
  type Fleet,
  type FleetNode,
  type FleetOptions,
  type PartitionHealer,
} from './fleet.ts';

/** The group ids of the two sides. No account on Debian uses these ids. */
const GROUP_IDS = { minority: 64_901, majority: 64_902 };
/** The benchmark always starts at least the first two nodes together. */
const MIN_STARTED_NODES = 2;

/** Builds the node and reserves ports. A node's process is spawned only when the node is started. */
export async function createProcessFleet(options: FleetOptions): Promise<Fleet> {
  const { nodeCount, minoritySize, env, sandbox } = options;
  assertNftablesUsable('install nftables and run the benchmark as root, or use --cluster containers');

  const build = await buildNode(sandbox);
  const allPorts = await reservePorts(nodeCount);
  const childByPorts = new Map<NodePorts, ChildProcess>();

  const createFleetNode = (ports: NodePorts, nodeIndex: number): FleetNode => {
    const gid = nodeIndex < minoritySize ? GROUP_IDS.minority : GROUP_IDS.majority;
    const directory = sandbox.createDirectory('node');
    const getPid = (): number | undefined => childByPorts.get(ports)?.pid;

    return {
      client: new HttpNodeClient(() => getNodeUrl(ports), API_TOKEN, CLIENT_OPTIONS),
      start: async () => {
        // A node joins the cluster by contacting its seeds. Only started nodes are seeds, as in a cluster in
        // containers.
        //
        // Nodes start in order, so the `nodeIndex` nodes before this one have been started. On a restart,
        // `childByPorts` also includes later nodes.
        const startedCount = Math.max(MIN_STARTED_NODES, nodeIndex, childByPorts.size);
        const seeds = allPorts.slice(0, startedCount).filter((otherPorts) => otherPorts !== ports);

        const child = spawnNode(build, { ports, seeds, directory, env, gid }, sandbox);
        await once(child, 'spawn');
        childByPorts.set(ports, child);
      },
      kill: async () => {
        const child = childByPorts.get(ports);
        if (child !== undefined) await stopProcess(child, 'SIGKILL');
      },
      readCpuMs: async () => readProcessCpuMs(getPid()),
      readProcStatus: async () => readFileSync(`/proc/${getPid()}/status`, 'utf8'),
    };
  };

  const partitionHealers: PartitionHealer[] = [];
  return {
    nodes: allPorts.map(createFleetNode),
    startPartition: async () => {
      const healPartition = await installTable(
        'scale',
        formatPartitionRules(allPorts.slice(0, minoritySize), allPorts.slice(minoritySize)),
      );
      partitionHealers.push(healPartition);
      return healPartition;
    },
    close: async () => {
      await Promise.all(partitionHealers.map((healPartition) => healPartition()));
    },
  };
}

/** Formats the rules that drop all packets between the two sides. */
function formatPartitionRules(
  minorityPorts: readonly NodePorts[],
  majorityPorts: readonly NodePorts[],
): string {
  // This set records the source port and the destination port of each connection that crosses the partition.
  const crossingSet = 'set crossing { type inet_service . inet_service; flags dynamic; size 65535; };';
  // This rule drops the packets in the opposite direction of each recorded connection.
  const responseRule = 'oif lo tcp dport . tcp sport @crossing counter drop;';
  const rules = [
    formatOutgoingRule(GROUP_IDS.minority, majorityPorts),
    formatOutgoingRule(GROUP_IDS.majority, minorityPorts),
    responseRule,
  ];

  const chain = `chain out { type filter hook output priority 0; ${rules.join(' ')} };`;
  return `${crossingSet} ${chain}`;
}

/** Formats a rule that drops the packets from one group to the other side's ports, and records their connection. */
function formatOutgoingRule(gid: number, otherSidePorts: readonly NodePorts[]): string {
  const portList = otherSidePorts.flatMap(({ http, p2p }) => [http, p2p]).join(', ');
  return `oif lo meta skgid ${gid} tcp dport { ${portList} } add @crossing { tcp sport . tcp dport } counter drop;`;
}
