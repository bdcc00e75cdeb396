/**
 * Describes a network partition, which the backends call a `cut`, as nftables rules. The fault's specification lists
 * for each node the peers whose packets it drops. The node then drops or rejects these packets when they arrive.
 */
import type { CutSpec } from '../../../core/cluster.ts';
import { describePorts } from '../../../core/fault-spec.ts';
import { dropsPacketsFrom } from '../../../core/partitions.ts';
import type { ProbeReach } from '../../probe-matrix.ts';
import type { NetworkNode, NodeRuleState } from '../network-rules.ts';
import { listReachableAddresses } from '../network-rules.ts';
import { OTHER_PORTS } from '../nft.ts';
import type { RuleBlock } from '../nft.ts';
import { hasRegularTraffic, listPeerPairs, listAffectedPorts } from './rule-fault.ts';
import type { CounterCheck, RulePlan } from './rule-plan.ts';

/**
 * Creates the plan for a partition. The plan states which rules each node needs, and how the lab verifies that they
 * work. For that, the lab reads the rules' packet counters, and makes connection attempts, called probes.
 */
export function createPartitionPlan(spec: CutSpec): RulePlan {
  const actionDescription = spec.how === 'drop' ? 'drop' : 'reject with tcp reset';

  return {
    kind: 'partition',
    mechanism: `${actionDescription} on arrival at ${describePorts(spec)}`,
    isPairPartitioned: (a, b) => isBlockedInEitherDirection(spec, a, b),
    findBlock: (node, runningNodes) => findPartitionRules(spec, node, runningNodes),
    findExpectedReach: (from, to, port) => findExpectedOutcomes(spec, from, to, port),
    traffic: {
      isExpectedBetween: (a, b) => isBlockedInEitherDirection(spec, a, b) && hasRegularTraffic(spec, a, b),
      countHits: (nodeState) => nodeState.blockedTraffic.packets,
    },
    checkCounters: (rules, nodeStates) => checkAllPartitionedPairs(spec, rules.runningNodes, nodeStates),
    // If the counters show no blocked packets, one round of probes generates some.
    probeRounds: 1,
  };
}

/** Returns whether `receiver` blocks the packets that it gets from `sender`. */
function isSenderBlocked(spec: CutSpec, receiver: NetworkNode, sender: NetworkNode): boolean {
  // `grudges` holds the drop rules: for each node, the nodes whose packets it drops.
  if (dropsPacketsFrom(spec.grudges, receiver.name, sender.name)) return true;
  return isIsolatedFromUnlisted(spec, receiver, sender) || isIsolatedFromUnlisted(spec, sender, receiver);
}

/**
 * Returns whether `node` is isolated and `peer` is unlisted. An unlisted peer is a container of the Compose project
 * that is not a node of the system under test. The drop rules do not name such containers, so `spec.isolated` lists the
 * nodes that must be cut off from them too.
 */
function isIsolatedFromUnlisted(spec: CutSpec, node: NetworkNode, peer: NetworkNode): boolean {
  const isolatedNodeNames = spec.isolated ?? [];
  return isolatedNodeNames.includes(node.name) && peer.isUnlisted === true;
}

function isBlockedInEitherDirection(spec: CutSpec, a: NetworkNode, b: NetworkNode): boolean {
  return isSenderBlocked(spec, a, b) || isSenderBlocked(spec, b, a);
}

/** Returns the rules that a node needs for the partition, or null if the node blocks no running peer. */
function findPartitionRules(
  spec: CutSpec,
  node: NetworkNode,
  runningNodes: readonly NetworkNode[],
): RuleBlock | null {
  // A partition that is not limited to some ports also blocks the ports that the lab does not know.
  const wildcardPorts = spec.ports === undefined ? [OTHER_PORTS] : [];

  const pairs = listPeerPairs(node, runningNodes, (peer) => {
    if (!isSenderBlocked(spec, node, peer)) return [];
    return [...listAffectedPorts(spec, node, peer), ...wildcardPorts];
  });
  return pairs.length === 0 ? null : { kind: 'pairs', action: spec.how, pairs };
}

/**
 * Returns the outcomes that a connection attempt may have, or null if the partition does not affect the attempt. The
 * outcome `silent` means that the client gets no response.
 */
function findExpectedOutcomes(
  spec: CutSpec,
  client: NetworkNode,
  server: NetworkNode,
  port: number,
): readonly ProbeReach[] | null {
  if (!listAffectedPorts(spec, client, server).includes(port)) return null;

  if (isSenderBlocked(spec, server, client)) return spec.how === 'drop' ? ['silent'] : ['refused'];

  // Here the request arrives, but the client blocks the server's reply. Even if the client rejects the reply, the reset
  // goes to the server, so the client sees no response.
  if (isSenderBlocked(spec, client, server)) return ['silent'];

  return null;
}

/** Checks for each partitioned pair of running nodes that the rules have blocked at least one packet. */
function checkAllPartitionedPairs(
  spec: CutSpec,
  runningNodes: readonly NetworkNode[],
  nodeStates: readonly NodeRuleState[],
): readonly CounterCheck[] {
  const checks: CounterCheck[] = [];

  for (const [index, a] of runningNodes.entries()) {
    for (const b of runningNodes.slice(index + 1)) {
      if (!isBlockedInEitherDirection(spec, a, b)) continue;

      // Without a shared network and a known port, not even the lab's probes could produce a packet to count.
      const canBeProbed = listReachableAddresses(a, b).length > 0 && listAffectedPorts(spec, a, b).length > 0;
      if (canBeProbed) checks.push(checkPartitionedPair(a.name, b.name, nodeStates));
    }
  }

  return checks;
}

/**
 * Checks that either node has blocked a packet of the other. One is enough, because the second node may not have
 * received any packet to block.
 */
function checkPartitionedPair(
  nameA: string,
  nameB: string,
  nodeStates: readonly NodeRuleState[],
): CounterCheck {
  const countBlockedPackets = (receiverName: string, senderName: string): number => {
    const receiverState = nodeStates.find((nodeState) => nodeState.node.name === receiverName);
    return receiverState?.blockedTraffic.packetsBySender.get(senderName) ?? 0;
  };
  const blockedAtA = countBlockedPackets(nameA, nameB);
  const blockedAtB = countBlockedPackets(nameB, nameA);

  return {
    nodeNames: [nameA, nameB],
    claim: `${nameA} and ${nameB}: ${blockedAtA} + ${blockedAtB} packets blocked`,
    holds: blockedAtA + blockedAtB > 0,
  };
}
