/**
 * Describes a network partition, which the backends call a `cut`, as nftables rules. The fault's specification lists
 * for each node the peers whose packets it drops. The node then drops or rejects these packets when they arrive.
 */
import type { CutSpec } from '../../../core/cluster.ts';
import { portsInWords } from '../../../core/fault-spec.ts';
import { dropsPacketsFrom } from '../../../core/grudges.ts';
import type { ProbeReach } from '../../matrix.ts';
import type { RuledNode, NodeRuleState } from '../network-rules.ts';
import { addressesOf } from '../network-rules.ts';
import { OTHER_PORTS } from '../nft.ts';
import type { Block } from '../nft.ts';
import { isBusy, pairsWith, portsOf } from './rule-fault.ts';
import type { Counted, RulePlan } from './rule-plan.ts';

export function cutPlan(spec: CutSpec): RulePlan {
  const actionDescription = spec.how === 'drop' ? 'drop' : 'reject with tcp reset';

  return {
    kind: 'partition',
    means: `${actionDescription} on arrival at ${portsInWords(spec)}`,
    cuts: (a, b) => isBlockedInEitherDirection(spec, a, b),
    findBlock: (node, runningNodes) => findPartitionRules(spec, node, runningNodes),
    findExpectedReach: (from, to, port) => findExpectedOutcomes(spec, from, to, port),
    traffic: {
      isBetween: (a, b) => isBlockedInEitherDirection(spec, a, b) && isBusy(spec, a, b),
      hitsAt: (nodeState) => nodeState.stopped.packets,
    },
    counted: (rules, nodeStates) => checkAllPartitionedPairs(spec, rules.running, nodeStates),
    dials: 1,
  };
}

/** Returns whether `receiver` blocks the packets that it gets from `sender`. */
function isSenderBlocked(spec: CutSpec, receiver: RuledNode, sender: RuledNode): boolean {
  // `grudges` holds the drop rules: for each node, the nodes whose packets it drops.
  if (dropsPacketsFrom(spec.grudges, receiver.name, sender.name)) return true;
  return isIsolatedFromUnlisted(spec, receiver, sender) || isIsolatedFromUnlisted(spec, sender, receiver);
}

/**
 * The drop rules name only the nodes of the system under test. An isolated node must also be cut off from the other
 * containers of the Compose project, which are called unlisted.
 */
function isIsolatedFromUnlisted(spec: CutSpec, node: RuledNode, peer: RuledNode): boolean {
  const isolatedNodeNames = spec.isolated ?? [];
  return isolatedNodeNames.includes(node.name) && peer.isUnlisted === true;
}

function isBlockedInEitherDirection(spec: CutSpec, a: RuledNode, b: RuledNode): boolean {
  return isSenderBlocked(spec, a, b) || isSenderBlocked(spec, b, a);
}

/** Returns the rules that a node needs for the partition, or null if the node blocks no running peer. */
function findPartitionRules(
  spec: CutSpec,
  node: RuledNode,
  runningNodes: readonly RuledNode[],
): Block | null {
  // A partition that is not limited to some ports also blocks the ports that the lab does not know.
  const wildcardPorts = spec.ports === undefined ? [OTHER_PORTS] : [];

  const pairs = pairsWith(node, runningNodes, (peer) => {
    if (!isSenderBlocked(spec, node, peer)) return [];
    return [...portsOf(spec, node, peer), ...wildcardPorts];
  });
  return pairs.length === 0 ? null : { kind: 'pairs', how: spec.how, pairs };
}

/** Returns the outcome that a connection attempt must have, or null if the partition does not affect the attempt. */
function findExpectedOutcomes(
  spec: CutSpec,
  client: RuledNode,
  server: RuledNode,
  port: number,
): readonly ProbeReach[] | null {
  if (!portsOf(spec, client, server).includes(port)) return null;

  if (isSenderBlocked(spec, server, client)) return spec.how === 'drop' ? ['silent'] : ['refused'];

  // If only the client blocks the server's reply, any reset goes to the server. The client sees no response.
  if (isSenderBlocked(spec, client, server)) return ['silent'];

  return null;
}

/** Checks for each partitioned pair of running nodes that the rules have blocked at least one packet. */
function checkAllPartitionedPairs(
  spec: CutSpec,
  runningNodes: readonly RuledNode[],
  nodeStates: readonly NodeRuleState[],
): readonly Counted[] {
  const checks: Counted[] = [];

  for (const [index, a] of runningNodes.entries()) {
    for (const b of runningNodes.slice(index + 1)) {
      if (!isBlockedInEitherDirection(spec, a, b)) continue;

      // Without a shared network and a known port, not even the lab's probes could produce a packet to count.
      const canBeProbed = addressesOf(a, b).length > 0 && portsOf(spec, a, b).length > 0;
      if (canBeProbed) checks.push(checkPartitionedPair(a.name, b.name, nodeStates));
    }
  }

  return checks;
}

/**
 * Checks that either node has blocked a packet of the other. One is enough, because the second node may not have
 * received any packet to block.
 */
function checkPartitionedPair(nameA: string, nameB: string, nodeStates: readonly NodeRuleState[]): Counted {
  const countBlockedPackets = (receiverName: string, senderName: string): number => {
    const receiverState = nodeStates.find((nodeState) => nodeState.node.name === receiverName);
    return receiverState?.stopped.from.get(senderName) ?? 0;
  };
  const blockedAtA = countBlockedPackets(nameA, nameB);
  const blockedAtB = countBlockedPackets(nameB, nameA);

  return {
    of: [nameA, nameB],
    claim: `${nameA} and ${nameB}: ${blockedAtA} + ${blockedAtB} packets stopped`,
    holds: blockedAtA + blockedAtB > 0,
  };
}
