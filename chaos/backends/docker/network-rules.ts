/**
 * Keeps track of the firewall rules of all active network faults in a cluster of containers. Each fault has one
 * nftables table (./nft.ts) in the network namespace of every node that it affects. The lab reaches a namespace through
 * the node's sidecar, a helper container that shares the namespace (./sidecar.ts).
 *
 * One class knows all active faults, because three tasks concern all of them:
 *
 * - Renewing leases. Rules expire unless the lab renews them, so that a fault ends by itself if the lab dies.
 * - Loading the rules again after a node has restarted. A restart creates a new namespace, and may change addresses.
 * - Probing the connections between all nodes. The results must match what all active faults together should block.
 */
import type { Endpoint } from '../../core/cluster.ts';
import { FaultError } from '../../core/fault.ts';
import type { EvidenceCheck, InjectionTimes } from '../../core/fault.ts';
import { checkProbeMatrix, type ProbeResult } from '../probe-matrix.ts';
import type { ProbeReach } from '../probe-matrix.ts';
import { isTcp, getPortNumber } from '../../core/util/port.ts';
import type { Port } from '../../core/util/port.ts';
import { computeLoopbackPrefixes, renderRenewal, renderTable, TABLE_PREFIX } from './nft.ts';
import type { RuleBlock, NftTableListing } from './nft.ts';
import { SerialQueue } from '../../core/util/serial-queue.ts';
import type { Sidecar } from './sidecar.ts';

/** A node, with the properties that network faults need. */
export interface NetworkNode {
  readonly name: string;
  readonly serviceName: string;
  /** `running`, `frozen` or `stopped`. */
  readonly state: string;
  /** The node's first IP address. Do not cache the value, because a restart may change it. */
  readonly address: string;
  /** The node's IP addresses by network name. If this property is absent, all peers reach the node at `address`. */
  readonly networks?: ReadonlyMap<string, readonly string[]>;
  /** The IPv4 addresses that the Docker host has in the node's networks. */
  readonly gateways?: readonly string[];
  /** The ports on which the node listens, by role. A role is a name such as `http`. */
  readonly ports: Readonly<Record<string, Port>>;
  /** The other containers that run in this node's network namespace. */
  readonly namespaceSharers?: readonly Pick<NetworkNode, 'ports'>[];
  /** The roles of the ports that may carry no traffic for several seconds. */
  readonly idlePortRoles?: readonly string[];
  /** Whether some ports may have no listener. If so, a refused connection also shows that packets pass. */
  readonly mayHaveClosedPorts?: boolean;
  /** Whether this container belongs to the Compose project, but is not one of the nodes under test. */
  readonly isUnlisted?: boolean;
  /** The helper container in the node's current namespace. Reading this property throws while the node is stopped. */
  readonly sidecar: Sidecar;
  /** Updates `state`, in case the node has just exited or started. */
  refresh?(): Promise<void>;
  /** Waits while the engine is restarting the node because of its restart policy. */
  waitForRestart?(): Promise<void>;
}

/**
 * Describes which rules a fault needs on each node, and what effect the rules have. A `RuleBlock` is the set of rules
 * of one fault on one node. Each fault has one requirement object, so the methods below use it to identify the fault.
 */
export interface RuleRequirement {
  /** Returns the rules that the node's namespace needs now, or null if the fault needs no rules there. */
  findBlock(node: NetworkNode, runningNodes: readonly NetworkNode[]): RuleBlock | null;
  /** Returns the outcomes that this fault allows for a connection attempt, or null if the fault does not affect it. */
  findExpectedReach(from: NetworkNode, to: NetworkNode, port: number): readonly ProbeReach[] | null;
  /** Returns whether the fault blocks the packets between two nodes. Only partitions have this method. */
  isPairPartitioned?(a: NetworkNode, b: NetworkNode): boolean;
}

/** The rules and the counters of one fault on one node. */
export interface NodeRuleState {
  readonly node: NetworkNode;
  /** The rules that the node needs, given the nodes that run now. Null means that the node needs no rules now. */
  readonly requiredBlock: RuleBlock | null;
  /**
   * The rules that were loaded last, which may name nodes that have stopped since. Null means that none were loaded.
   */
  readonly loadedBlock: RuleBlock | null;
  /** The fault's table as the kernel reports it, or null if the table does not exist. */
  readonly listing: NftTableListing | null;
  readonly blockedTraffic: BlockedTraffic;
}

/** The traffic that a fault's rules have blocked on one node. */
interface BlockedTraffic {
  /** The number of blocked packets, by the name of the node that sent them. */
  readonly packetsBySender: ReadonlyMap<string, number>;
  /**
   * The packet count of each rule that has a counter. A packet-loss fault has two such rules. The first counts all
   * packets, and the second the dropped packets.
   */
  readonly packetsByRule: readonly number[];
  readonly packets: number;
  readonly bytes: number;
}

/** The rules that one node needs for a fault. */
interface RuleAssignment {
  readonly node: NetworkNode;
  readonly block: RuleBlock;
}

/** An address and a port to probe, and the node that they belong to. */
interface ProbeDestination extends Endpoint {
  readonly to: NetworkNode;
}

/** The result of a probe, together with the two nodes involved. */
interface NodePairProbeResult extends ProbeResult {
  readonly from: NetworkNode;
  readonly to: NetworkNode;
}

/** A lease lasts for three renewal intervals, so the rules survive two late renewals. */
const LEASE_SECONDS = 45;
const DEFAULT_RENEWAL_INTERVAL_MS = 15_000;

const NO_BLOCKED_TRAFFIC: BlockedTraffic = {
  packetsBySender: new Map(),
  packetsByRule: [],
  packets: 0,
  bytes: 0,
};

export class NetworkRules {
  readonly #listNodes: () => readonly NetworkNode[];
  readonly #renewalIntervalMs: number;
  readonly #activeFaults = new Map<RuleRequirement, ActiveFault>();
  /** The calls of `reloadAfterRestart` and `saveFinalState` that are still in progress. */
  readonly #pendingUpdates = new Set<Promise<void>>();
  #renewalTimer: NodeJS.Timeout | null = null;
  #lastTableNumber = 0;

  constructor(listNodes: () => readonly NetworkNode[], renewalIntervalMs = DEFAULT_RENEWAL_INTERVAL_MS) {
    this.#listNodes = listNodes;
    this.#renewalIntervalMs = renewalIntervalMs;
  }

  /** The nodes that currently have a network namespace. This includes frozen nodes. */
  get runningNodes(): readonly NetworkNode[] {
    return this.#listNodes().filter((node) => node.state !== 'stopped');
  }

  get hasActiveRules(): boolean {
    return this.#activeFaults.size > 0;
  }

  /** Whether any active fault is a network partition. */
  get hasPartition(): boolean {
    const requirements = [...this.#activeFaults.keys()];
    return requirements.some((requirement) => requirement.isPairPartitioned !== undefined);
  }

  /** Waits for the nodes that have exited and that the engine is restarting. Unlisted containers are not awaited. */
  async waitForRestarts(): Promise<void> {
    const listedNodes = this.#listNodes().filter((node) => node.isUnlisted !== true);
    await Promise.all(listedNodes.map(async (node) => node.waitForRestart?.()));
  }

  /**
   * Loads the rules of a fault on all nodes that need them, and keeps the rules active until `withdraw` is called.
   *
   * @param mayAffectNoNode Whether it is acceptable that no running node needs rules at this moment.
   * @throws FaultError if the rules cannot be loaded, or if no node gets rules and that is not acceptable
   */
  async enforce(requirement: RuleRequirement, mayAffectNoNode = false): Promise<InjectionTimes> {
    this.#lastTableNumber += 1;
    const fault = new ActiveFault(`${TABLE_PREFIX}_${this.#lastTableNumber}`);

    for (const [otherRequirement, otherFault] of this.#activeFaults) {
      otherFault.overlappingRequirements.push(requirement);
      fault.overlappingRequirements.push(otherRequirement);
    }
    this.#activeFaults.set(requirement, fault);
    this.#startRenewingLeases();

    const beganAt = Date.now();
    const loadedNodeCount = await fault.queue.run(() =>
      this.#loadRules(fault, this.#assignRules(requirement)),
    );
    if (loadedNodeCount === 0 && !mayAffectNoNode)
      throw new FaultError(
        'the network fault has no effect, because none of the affected nodes is running; inject the fault ' +
          'while at least one of them is running',
      );

    return { beganAt, completeAt: Date.now() };
  }

  /**
   * Removes the rules of a fault, and checks that they are gone.
   *
   * @returns the time at which the last rule was removed, in milliseconds since the epoch. Recovery can begin then.
   * @throws FaultError if a rule cannot be removed
   */
  async withdraw(requirement: RuleRequirement): Promise<number> {
    const fault = this.#activeFaults.get(requirement);
    if (fault === undefined) return Date.now();

    return fault.queue.run(async () => {
      const removals = this.#listNodesWithRules(fault).map((node) =>
        runInNamespace(node, (sidecar) => fault.removeRules(node, sidecar)),
      );

      const removalTimes: number[] = [];
      for (const result of await Promise.allSettled(removals)) {
        if (result.status === 'rejected')
          throw new FaultError(
            'the network fault could not be healed, because a firewall rule could not be removed',
            { cause: result.reason },
          );
        if (result.value !== null) removalTimes.push(result.value);
      }

      this.#activeFaults.delete(requirement);
      if (this.#activeFaults.size === 0) this.close();

      return removalTimes.length === 0 ? Date.now() : Math.max(...removalTimes);
    });
  }

  /**
   * Removes the rules of all faults, for containers that keep running after the lab has ended. Errors are ignored,
   * because a rule that cannot be removed expires with its lease.
   */
  async withdrawAll(): Promise<void> {
    const requirements = [...this.#activeFaults.keys()];
    await Promise.allSettled(requirements.map((requirement) => this.withdraw(requirement)));
    this.close();
  }

  /**
   * Reads the rules and the total counters of a fault from every affected node. For a node that has stopped, the result
   * has the last state before the stop. If a node restarts meanwhile, the method waits for the node to get its rules,
   * and reads again.
   */
  async readNodeStates(requirement: RuleRequirement): Promise<readonly NodeRuleState[]> {
    const fault = this.#activeFaults.get(requirement);
    if (fault === undefined) return [];

    for (;;) {
      // oxlint-disable-next-line no-await-in-loop -- each read must follow the updates that outdated the previous read
      const nodeStates = await fault.queue.run(() => this.#readNodeStatesOnce(requirement, fault));
      if (this.#pendingUpdates.size === 0) return nodeStates;
      // oxlint-disable-next-line no-await-in-loop -- the next read must wait for these updates
      await Promise.allSettled(this.#pendingUpdates);
    }
  }

  /** Returns whether another fault has partitioned the two nodes at any time while the given fault was active. */
  wasPartitionedByOtherFault(requirement: RuleRequirement, a: NetworkNode, b: NetworkNode): boolean {
    const otherRequirements = this.#activeFaults.get(requirement)?.overlappingRequirements ?? [];
    return otherRequirements.some((other) => other.isPairPartitioned?.(a, b) === true);
  }

  /** Returns the evidence that was recorded while the fault was active, about expired leases and restarted nodes. */
  getPastChecks(requirement: RuleRequirement): readonly EvidenceCheck[] {
    return this.#activeFaults.get(requirement)?.pastChecks ?? [];
  }

  /**
   * Reads the rules and counters of a node that has just stopped, so that they remain available as evidence.
   *
   * @param sidecar The node's old sidecar, which still keeps the old namespace alive.
   */
  saveFinalState(node: NetworkNode, sidecar: Sidecar): Promise<void> {
    return this.#trackUpdate(async () => {
      for (const fault of this.#activeFaults.values()) {
        await fault.queue.run(() => fault.recordNodeStop(node, sidecar));
      }
    });
  }

  /**
   * Loads the rules of all faults again on all nodes, because the restarted node has an empty namespace and may have a
   * new address. Call this method as soon as the node has its new namespace.
   *
   * @param startedAt When the node started, in milliseconds since the epoch.
   */
  reloadAfterRestart(nodeName: string, startedAt: number): Promise<void> {
    return this.#trackUpdate(async () => {
      for (const [requirement, fault] of this.#activeFaults) {
        await fault.queue.run(async () => {
          if (this.#hasBeenWithdrawn(requirement, fault)) return;

          await this.#reloadRules(requirement, fault, nodeName);
          fault.pastChecks.push({
            claim:
              `${nodeName} restarted during the fault; its firewall rules were loaded again after ` +
              `${Date.now() - startedAt} ms`,
            holds: true,
          });
        });
      }
    });
  }

  /**
   * Tries to connect from every node to every TCP port of every other node, and checks that the outcomes match what the
   * active faults together allow.
   *
   * @returns null if there is nothing to probe, for example because only one node is running
   */
  async checkProbeMatrix(): Promise<EvidenceCheck | null> {
    // The imported `checkProbeMatrix` may run the probes several times. This is the number of probes in the last run.
    let lastProbeCount = 0;
    const runProbes = async (): Promise<readonly ProbeResult[]> => {
      const results = await this.#probeAllPairs();
      lastProbeCount = results.length;
      return results;
    };

    const check = await checkProbeMatrix(runProbes, 'every pair of nodes in both directions, every port');
    return lastProbeCount === 0 ? null : check;
  }

  /**
   * Sends packets between the named nodes and all other running nodes, so that a fault on an idle link has something to
   * drop. The outcome does not matter.
   *
   * For TCP, the named nodes connect to all ports of their peers, which makes packets travel in both directions. UDP
   * has no replies, so the peers send datagrams to the named nodes.
   */
  async generateTraffic(nodeNames: readonly string[]): Promise<void> {
    const nodes = this.runningNodes;
    const namedNodes = nodes.filter((node) => nodeNames.includes(node.name));

    const sendPackets = async (from: NetworkNode, sidecar: Sidecar): Promise<void> => {
      // The datagrams go to the UDP port numbers of both the sender and the receiver.
      const udpDestinations = listDestinations(from, namedNodes, (to) => listUdpPorts(from, to));
      if (udpDestinations.length > 0) await sidecar.sendDatagrams(udpDestinations);
      if (nodeNames.includes(from.name)) await sidecar.probe(listDestinations(from, nodes, listTcpPorts));
    };
    await Promise.all(nodes.map((from) => runInNamespace(from, (sidecar) => sendPackets(from, sidecar))));
  }

  /** Stops renewing the leases. Rules that are still loaded then expire by themselves. */
  close(): void {
    if (this.#renewalTimer !== null) clearInterval(this.#renewalTimer);
    this.#renewalTimer = null;
  }

  /** Runs an update after a node's start or stop, and registers it, so that reads and probes can wait for it. */
  async #trackUpdate(runUpdate: () => Promise<void>): Promise<void> {
    const update = runUpdate();
    this.#pendingUpdates.add(update);
    try {
      await update;
    } finally {
      this.#pendingUpdates.delete(update);
    }
  }

  /** A fault may be withdrawn while a task waits in the fault's queue, so such a task checks this first. */
  #hasBeenWithdrawn(requirement: RuleRequirement, fault: ActiveFault): boolean {
    return this.#activeFaults.get(requirement) !== fault;
  }

  /** Lists the running nodes that need rules for the fault, each with its rules. */
  #assignRules(requirement: RuleRequirement): readonly RuleAssignment[] {
    const nodes = this.runningNodes;
    const assignments: RuleAssignment[] = [];
    for (const node of nodes) {
      const block = requirement.findBlock(node, nodes);
      if (block !== null) assignments.push({ node, block });
    }
    return assignments;
  }

  /** Lists the running nodes on which the fault's table has been loaded. */
  #listNodesWithRules(fault: ActiveFault): readonly NetworkNode[] {
    return this.runningNodes.filter((node) => fault.loadedBlockByNode.has(node.name));
  }

  /** Loads the rules on all assigned nodes at once, and returns the number of nodes that have received them. */
  async #loadRules(fault: ActiveFault, assignments: readonly RuleAssignment[]): Promise<number> {
    const nodeNameByAddress = new Map<string, string>();
    for (const node of this.runningNodes) {
      // Passing the node as its own peer lists all its addresses.
      for (const address of listReachableAddresses(node, node)) nodeNameByAddress.set(address, node.name);
    }

    const loads = assignments.map((assignment) =>
      runInNamespace(assignment.node, async (sidecar) => {
        await fault.loadRules(assignment, sidecar, nodeNameByAddress);
        return true;
      }),
    );
    const outcomes = await Promise.all(loads);
    return outcomes.filter((outcome) => outcome === true).length;
  }

  async #reloadRules(
    requirement: RuleRequirement,
    fault: ActiveFault,
    restartedNodeName: string,
  ): Promise<void> {
    const assignments = this.#assignRules(requirement);

    // Loading a table resets its counters, so the counters of the nodes that have not restarted are saved first.
    const otherNodes = assignments.map(({ node }) => node).filter((node) => node.name !== restartedNodeName);
    const counterReads = otherNodes.map((node) =>
      runInNamespace(node, async (sidecar) => {
        const listing = await sidecar.readTable(fault.tableName);
        fault.updateCounters(node.name, sidecar, listing);
      }),
    );
    await Promise.all(counterReads);

    await this.#loadRules(fault, assignments);
  }

  async #readNodeStatesOnce(
    requirement: RuleRequirement,
    fault: ActiveFault,
  ): Promise<readonly NodeRuleState[]> {
    const nodes = this.runningNodes;
    const reads = nodes.map(async (node) => {
      const requiredBlock = requirement.findBlock(node, nodes);
      const isAffected = requiredBlock !== null || fault.loadedBlockByNode.has(node.name);
      if (!isAffected) return null;
      return runInNamespace(node, (sidecar) => fault.readNodeState(node, sidecar, requiredBlock));
    });
    const readResults = await Promise.all(reads);
    const currentStates = readResults.filter((state) => state !== null);

    const nodesWithCurrentState = new Set(currentStates.map((state) => state.node));
    const finalStates = [...fault.finalStateByNode.values()];
    const stoppedNodeStates = finalStates.filter((state) => !nodesWithCurrentState.has(state.node));
    return [...currentStates, ...stoppedNodeStates];
  }

  /** Runs every probe once. The result leaves out probes from and to nodes that have stopped or restarted meanwhile. */
  async #probeAllPairs(): Promise<readonly ProbeResult[]> {
    await Promise.allSettled(this.#pendingUpdates);
    const nodes = this.runningNodes;
    const incarnations = new IncarnationSnapshot(nodes);

    const resultsByNode = await Promise.all(
      nodes.map((from) => runInNamespace(from, (sidecar) => this.#probePeers(from, sidecar, nodes))),
    );
    const results = resultsByNode.flatMap((nodeResults) => nodeResults ?? []);

    // An unexpected result may come from a node that has just exited, which the lab has not noticed yet.
    const hasUnexpectedResult = results.some((result) => !result.isExpected);
    if (hasUnexpectedResult) await Promise.allSettled(nodes.map(async (node) => node.refresh?.()));

    return results.filter(
      ({ from, to }) => incarnations.isSameIncarnation(from) && incarnations.isSameIncarnation(to),
    );
  }

  async #probePeers(
    from: NetworkNode,
    sidecar: Sidecar,
    nodes: readonly NetworkNode[],
  ): Promise<readonly NodePairProbeResult[]> {
    const probes = listDestinations(from, nodes, listTcpPorts).map((destination) => ({
      ...destination,
      allowedOutcomes: this.#listAllowedOutcomes(from, destination.to, destination.port),
    }));
    const outcomes = await sidecar.probe(probes);

    return probes.map(({ to, port, allowedOutcomes }, index) => {
      const outcome = outcomes[index] ?? 'refused';
      return {
        from,
        to,
        isExpected: allowedOutcomes.includes(outcome),
        description: `${from.name}→${to.name}:${port} ${outcome}, not ${allowedOutcomes.join(' or ')}`,
      };
    });
  }

  /** Lists the outcomes that a connection attempt may have, given all active faults. */
  #listAllowedOutcomes(from: NetworkNode, to: NetworkNode, port: number): readonly ProbeReach[] {
    const outcomesByFault = [...this.#activeFaults.keys()]
      .map((requirement) => requirement.findExpectedReach(from, to, port))
      .filter((outcomes) => outcomes !== null);

    // A fault that blocks the connection overrides a fault that may let it through. If several faults block the
    // connection, any of them may act first.
    const outcomesByBlockingFault = outcomesByFault.filter((outcomes) => !outcomes.includes('open'));
    if (outcomesByBlockingFault.length > 0) return [...new Set(outcomesByBlockingFault.flat())];

    const allowedOutcomes = new Set<ProbeReach>(['open', ...outcomesByFault.flat()]);
    if (to.mayHaveClosedPorts === true) allowedOutcomes.add('refused');
    return [...allowedOutcomes];
  }

  #startRenewingLeases(): void {
    if (this.#renewalTimer !== null) return;

    this.#renewalTimer = setInterval(() => {
      void this.#renewAllLeases();
    }, this.#renewalIntervalMs);
    this.#renewalTimer.unref();
  }

  async #renewAllLeases(): Promise<void> {
    for (const [requirement, fault] of this.#activeFaults) {
      await fault.queue.run(async () => {
        if (this.#hasBeenWithdrawn(requirement, fault)) return;
        for (const node of this.#listNodesWithRules(fault)) await this.#renewLease(fault, node);
      });
    }
  }

  async #renewLease(fault: ActiveFault, node: NetworkNode): Promise<void> {
    try {
      await runInNamespace(node, (sidecar) =>
        sidecar.applyRuleset(renderRenewal(fault.tableName, LEASE_SECONDS)),
      );
    } catch {
      // The renewal fails if the lease has already expired. Record that as a failed check, and load the rules again.
      fault.pastChecks.push({
        claim: `${node.name}: the firewall rules never expired during the fault`,
        holds: false,
      });
      const block = fault.loadedBlockByNode.get(node.name);
      if (block !== undefined) await this.#loadRules(fault, [{ node, block }]).catch(() => undefined);
    }
  }
}

/**
 * Remembers the current incarnation (the process since the last start) of some nodes, to detect later whether a node
 * has stopped or restarted. A node gets a new sidecar at every start, so the sidecar identifies the incarnation.
 */
export class IncarnationSnapshot {
  readonly #sidecarByNode: ReadonlyMap<NetworkNode, Sidecar>;

  constructor(nodes: readonly NetworkNode[]) {
    this.#sidecarByNode = new Map(nodes.map((node) => [node, node.sidecar]));
  }

  /** Returns whether the node is part of the snapshot, and has neither stopped nor restarted since. */
  isSameIncarnation(node: NetworkNode): boolean {
    return node.state !== 'stopped' && this.#sidecarByNode.get(node) === node.sidecar;
  }
}

/**
 * Lists the addresses at which `peer` can reach `node`. These are the addresses in the networks that both have joined.
 */
export function listReachableAddresses(node: NetworkNode, peer: NetworkNode): readonly string[] {
  if (node.networks === undefined) return [node.address];

  const reachableAddresses: string[] = [];
  for (const [networkName, addresses] of node.networks) {
    if (peer.networks?.has(networkName) === true) reachableAddresses.push(...addresses);
  }
  return reachableAddresses;
}

/** Lists the ports of all containers in the node's network namespace, each with its role. */
export function listNamespacePorts(node: NetworkNode): readonly (readonly [role: string, port: Port])[] {
  const otherContainers = node.namespaceSharers ?? [];
  return [node, ...otherContainers].flatMap((container) => Object.entries(container.ports));
}

/**
 * Runs a task with the sidecar of a node.
 *
 * @returns the task's result. The result is null if the node is stopped, or if the task fails because the node has
 *   stopped or restarted meanwhile, which removes its namespace.
 */
export async function runInNamespace<T>(
  node: NetworkNode,
  runTask: (sidecar: Sidecar) => Promise<T>,
): Promise<T | null> {
  if (node.state === 'stopped') return null;

  const { sidecar } = node;
  try {
    return await runTask(sidecar);
  } catch (error) {
    const isNamespaceGone = node.state === 'stopped' || node.sidecar !== sidecar;
    if (isNamespaceGone) return null;
    throw error;
  }
}

/** Lists every combination of address and port at which `from` can reach the other given nodes. */
function listDestinations(
  from: NetworkNode,
  nodes: readonly NetworkNode[],
  listPorts: (to: NetworkNode) => readonly number[],
): readonly ProbeDestination[] {
  const peers = nodes.filter((node) => node.name !== from.name);

  const destinations: ProbeDestination[] = [];
  for (const to of peers) {
    for (const host of listReachableAddresses(to, from)) {
      for (const port of new Set(listPorts(to))) destinations.push({ to, host, port });
    }
  }
  return destinations;
}

function listTcpPorts(node: NetworkNode): readonly number[] {
  const ports = listNamespacePorts(node).map(([, port]) => port);
  return ports.filter(isTcp);
}

function listUdpPorts(...nodes: readonly NetworkNode[]): readonly number[] {
  const ports = nodes.flatMap(listNamespacePorts).map(([, port]) => port);
  return ports.filter((port) => !isTcp(port)).map(getPortNumber);
}

/**
 * The state of one active fault: its nftables table on each node, and the traffic that the table has blocked. The class
 * adds up the counters itself, because the kernel resets them whenever the table is loaded again.
 */
class ActiveFault {
  readonly tableName: string;
  /** Runs the operations on this fault's tables one after the other. */
  readonly queue = new SerialQueue();
  /** The rules that were loaded last, by node name. */
  readonly loadedBlockByNode = new Map<string, RuleBlock>();
  /** The state that each node had when it last stopped, by node name. */
  readonly finalStateByNode = new Map<string, NodeRuleState>();
  /** The other faults that have been active at the same time as this fault. */
  readonly overlappingRequirements: RuleRequirement[] = [];
  /** The evidence about expired leases and restarted nodes. */
  readonly pastChecks: EvidenceCheck[] = [];
  /**
   * For each node name, the owner of each IP address at the time when that node's table was loaded. The owners are
   * remembered because restarted nodes may swap addresses.
   */
  readonly #addressOwnersByNode = new Map<string, ReadonlyMap<string, string>>();
  /** The total counters of each node's earlier tables, by node name. */
  readonly #earlierTrafficByNode = new Map<string, BlockedTraffic>();
  /** The last counters that were read from each node's current table, by node name. */
  readonly #lastReadingByNode = new Map<
    string,
    { readonly traffic: BlockedTraffic; readonly sidecar: Sidecar }
  >();

  constructor(tableName: string) {
    this.tableName = tableName;
  }

  /** Loads the fault's table on one node. If the rules redirect traffic to a proxy, the proxy is configured first. */
  async loadRules(
    { node, block }: RuleAssignment,
    sidecar: Sidecar,
    nodeNameByAddress: ReadonlyMap<string, string>,
  ): Promise<void> {
    this.loadedBlockByNode.set(node.name, block);
    this.#addressOwnersByNode.set(node.name, nodeNameByAddress);

    let blockToRender = block;
    if (block.kind === 'proxy') {
      const proxy = await sidecar.ensureProxy();
      await proxy.setRoutes(this.tableName, block.routes, computeLoopbackPrefixes(block));
      blockToRender = { ...block, canMatchSockets: await sidecar.canMatchSockets() };
    }
    await sidecar.applyRuleset(renderTable(this.tableName, blockToRender, LEASE_SECONDS));

    // The new table counts from zero.
    this.#earlierTrafficByNode.set(node.name, this.#computeTotalTraffic(node.name));
    this.#lastReadingByNode.delete(node.name);
  }

  /** Removes the fault's table and its proxy routes from one node, and returns the time when the table was deleted. */
  async removeRules(node: NetworkNode, sidecar: Sidecar): Promise<number> {
    const deletedAt = await sidecar.deleteTable(this.tableName);

    if (this.loadedBlockByNode.get(node.name)?.kind === 'proxy') {
      const proxy = await sidecar.ensureProxy();
      await proxy.setRoutes(this.tableName, []);
    }
    return deletedAt;
  }

  /** Reads the fault's table from a node. `requiredBlock` is only passed through to the result. */
  async readNodeState(
    node: NetworkNode,
    sidecar: Sidecar,
    requiredBlock: RuleBlock | null,
  ): Promise<NodeRuleState> {
    const listing = await sidecar.readTable(this.tableName);
    this.updateCounters(node.name, sidecar, listing);

    return {
      node,
      requiredBlock,
      loadedBlock: this.loadedBlockByNode.get(node.name) ?? null,
      listing,
      blockedTraffic: this.#computeTotalTraffic(node.name),
    };
  }

  /** Saves the last state of a node that has stopped, and notes that the node no longer has the rules. */
  async recordNodeStop(node: NetworkNode, sidecar: Sidecar): Promise<void> {
    if (!this.loadedBlockByNode.has(node.name)) return;

    const finalState = await this.readNodeState(node, sidecar, null).catch(() => null);
    if (finalState !== null) this.finalStateByNode.set(node.name, finalState);
    this.loadedBlockByNode.delete(node.name);
  }

  /** Stores the counters from a listing that has just been read from a node. */
  updateCounters(nodeName: string, sidecar: Sidecar, listing: NftTableListing | null): void {
    const nodeNameByAddress = this.#addressOwnersByNode.get(nodeName) ?? new Map<string, string>();
    const traffic = countBlockedTraffic(listing, nodeNameByAddress);

    const lastReading = this.#lastReadingByNode.get(nodeName);
    if (lastReading !== undefined) {
      // A new namespace or a lower count means that the kernel's counters have been reset since the last reading.
      const wereCountersReset =
        lastReading.sidecar !== sidecar || traffic.packets < lastReading.traffic.packets;
      if (wereCountersReset) this.#earlierTrafficByNode.set(nodeName, this.#computeTotalTraffic(nodeName));
    }

    this.#lastReadingByNode.set(nodeName, { traffic, sidecar });
  }

  #computeTotalTraffic(nodeName: string): BlockedTraffic {
    const earlierTraffic = this.#earlierTrafficByNode.get(nodeName) ?? NO_BLOCKED_TRAFFIC;
    const currentTraffic = this.#lastReadingByNode.get(nodeName)?.traffic ?? NO_BLOCKED_TRAFFIC;
    return addTraffic(earlierTraffic, currentTraffic);
  }
}

/** Computes from the counters of a table how much traffic the table has blocked. */
function countBlockedTraffic(
  listing: NftTableListing | null,
  nodeNameByAddress: ReadonlyMap<string, string>,
): BlockedTraffic {
  if (listing === null) return NO_BLOCKED_TRAFFIC;

  // `listing.pairs` has one counter for each address (`peer`) whose packets were blocked.
  const packetsBySender = new Map<string, number>();
  for (const { peer, packets } of listing.pairs) {
    const senderName = nodeNameByAddress.get(peer);
    if (senderName === undefined) continue;
    packetsBySender.set(senderName, (packetsBySender.get(senderName) ?? 0) + packets);
  }

  const ruleCounters = [...listing.chains.values()].flat().filter((counter) => counter !== null);
  // In a table for packet loss, the first rule counts all packets, including the packets that pass.
  const isLossTable = listing.chains.has('lossy');
  const blockingRuleCounters = isLossTable ? ruleCounters.slice(1) : ruleCounters;
  const blockingCounters = [...listing.pairs, ...blockingRuleCounters];

  return {
    packetsBySender,
    packetsByRule: ruleCounters.map((counter) => counter.packets),
    packets: blockingCounters.reduce((total, counter) => total + counter.packets, 0),
    bytes: blockingCounters.reduce((total, counter) => total + counter.bytes, 0),
  };
}

function addTraffic(a: BlockedTraffic, b: BlockedTraffic): BlockedTraffic {
  const senderTotals = new Map(a.packetsBySender);
  for (const [senderName, packets] of b.packetsBySender) {
    senderTotals.set(senderName, (senderTotals.get(senderName) ?? 0) + packets);
  }

  const ruleCount = Math.max(a.packetsByRule.length, b.packetsByRule.length);
  const ruleTotals: number[] = [];
  for (let index = 0; index < ruleCount; index += 1) {
    ruleTotals.push((a.packetsByRule[index] ?? 0) + (b.packetsByRule[index] ?? 0));
  }

  return {
    packetsBySender: senderTotals,
    packetsByRule: ruleTotals,
    packets: a.packets + b.packets,
    bytes: a.bytes + b.bytes,
  };
}
