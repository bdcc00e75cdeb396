/**
 * Runs the nodes of the scale benchmark as local processes. The set of all these nodes is called the fleet.
 *
 * All nodes connect from 127.0.0.1, so a network partition cannot distinguish them by address. The nodes on the two
 * sides of the partition therefore run with different Unix group ids. nftables drops the packets that a socket of one
 * group sends to a port of the other side, and from then on also the responses on that connection. This requires root.
 */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { BackendUnavailableError } from '../../chaos/core/cluster.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import { HttpNodeClient } from '../../gate/cluster/client.ts';
import { buildNode } from '../build.ts';
import { reservePorts, spawnNode, getNodeUrl, type NodePorts } from '../nodes.ts';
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
const NFT_TABLE = `inet aethel_scale_${process.pid}`;
/** The benchmark always starts at least the first two nodes together. */
const MIN_STARTED_NODES = 2;

/** Builds the node and reserves ports. A node's process is spawned only when the node is started. */
export async function createProcessFleet(options: FleetOptions): Promise<Fleet> {
  const { nodeCount, minoritySize, env, sandbox } = options;
  const canUseNftables = spawnSync('nft', ['list', 'tables']).status === 0;
  if (!canUseNftables)
    throw new BackendUnavailableError(
      'the benchmark cannot partition the node processes, because the command `nft list tables` failed',
      'install nftables and run the benchmark as root, or use --cluster containers',
    );

  const build = await buildNode(sandbox);
  const allPorts = await reservePorts(nodeCount);
  const childByPorts = new Map<NodePorts, ChildProcess>();

  const createFleetNode = (ports: NodePorts, nodeIndex: number): FleetNode => {
    const gid = nodeIndex < minoritySize ? GROUP_IDS.minority : GROUP_IDS.majority;
    const directory = sandbox.createDirectory('node');
    const getPid = (): number | undefined => childByPorts.get(ports)?.pid;

    return {
      client: new HttpNodeClient(() => getNodeUrl(ports), null, CLIENT_OPTIONS),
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
      const healPartition = await injectPartition(
        allPorts.slice(0, minoritySize),
        allPorts.slice(minoritySize),
      );
      partitionHealers.push(healPartition);
      return healPartition;
    },
    close: async () => {
      await Promise.all(partitionHealers.map((healPartition) => healPartition()));
    },
  };
}

/**
 * Installs an nftables table that drops all packets between the two sides.
 *
 * The table is owned by an `nft` process that reads from our pipe, and the kernel removes the table when that process
 * exits. The table therefore disappears even if the benchmark is killed.
 */
async function injectPartition(
  minorityPorts: readonly NodePorts[],
  majorityPorts: readonly NodePorts[],
): Promise<PartitionHealer> {
  const tableDefinition = formatTableDefinition(minorityPorts, majorityPorts);
  const nftProcess = spawn('nft', ['--interactive'], { stdio: ['pipe', 'ignore', 'inherit'] });
  const exitEvent = once(nftProcess, 'exit');
  nftProcess.stdin.write(tableDefinition);

  const healPartition = async (): Promise<number> => {
    const droppedPacketCount = countDroppedPackets();
    nftProcess.stdin.end();
    await exitEvent;
    return droppedPacketCount;
  };

  // `poll` repeats this check for as long as it returns null.
  const checkTableInstalled = async (): Promise<true | null> => (readTable().includes('drop') ? true : null);
  const pollResult = await poll(checkTableInstalled, { everyMs: 100, budgetMs: 10_000 });
  if (pollResult === null) {
    await healPartition();
    throw new Error(
      'nftables did not install the rules for the network partition within 10 s. ' +
        'Run the benchmark as root, or use --cluster containers',
    );
  }
  return healPartition;
}

function formatTableDefinition(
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
  return `table ${NFT_TABLE} { flags owner; ${crossingSet} ${chain} }\n`;
}

/** Formats a rule that drops the packets from one group to the other side's ports, and records their connection. */
function formatOutgoingRule(gid: number, otherSidePorts: readonly NodePorts[]): string {
  const portList = otherSidePorts.flatMap(({ http, p2p }) => [http, p2p]).join(', ');
  return `oif lo meta skgid ${gid} tcp dport { ${portList} } add @crossing { tcp sport . tcp dport } counter drop;`;
}

/** Adds up the packet counters of all rules in the table. */
function countDroppedPackets(): number {
  const counterMatches = readTable().matchAll(/packets (\d+)/g);
  const packetCounts = Array.from(counterMatches, (match) => Number(match[1]));
  return packetCounts.reduce((total, count) => total + count, 0);
}

/** Returns the table's rules and counters as `nft` prints them, or an empty string if the table does not exist. */
function readTable(): string {
  return spawnSync('nft', [`list table ${NFT_TABLE}`], { encoding: 'utf8' }).stdout;
}
