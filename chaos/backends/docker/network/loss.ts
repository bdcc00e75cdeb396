/**
 * Describes packet loss as nftables rules: the affected nodes drop a random share of the packets that they receive from
 * other nodes. The rules count both the received and the dropped packets, so that the lab can verify the loss rate.
 */
import type { LossSpec } from '../../../core/cluster.ts';
import { describePorts } from '../../../core/fault-spec.ts';
import type { NetworkNode, NodeRuleState } from '../network-rules.ts';
import { hasRegularTraffic, listPeerPairs, listAffectedPorts } from './rule-fault.ts';
import type { CounterCheck, RulePlan } from './rule-plan.ts';

/** With fewer packets than this, the measured loss rate proves nothing. */
const MIN_PACKETS = 50;

/**
 * How many rounds of probes (connection attempts) the lab makes if the nodes' own traffic has not proven the loss rate.
 * The probes must cause about `MIN_PACKETS` packets. Each round connects twice to every other node, and each connection
 * causes three to four packets.
 */
const PROBE_ROUNDS = 6;

/**
 * How many standard deviations the number of lost packets may differ from the expected number. A correct loss rate
 * exceeds this limit by chance once in 16,000 checks.
 */
const MAX_STANDARD_DEVIATIONS = 4;

/** Returns the plan of the fault: the rules that each node needs, and how the lab verifies their effect. */
export function createLossPlan(spec: LossSpec): RulePlan {
  const { nodes: nodeNames, percent } = spec;
  const isLinkAffected = (a: NetworkNode, b: NetworkNode): boolean =>
    nodeNames.includes(a.name) || nodeNames.includes(b.name);

  return {
    kind: 'loss',
    mechanism: `drop ${percent} % of the packets on ${describePorts(spec)} at random at ${nodeNames.join(', ')}`,
    // A block is the group of rules that this fault needs on one node. Null means that the node needs none.
    findBlock: (node, runningNodes) => {
      if (!nodeNames.includes(node.name)) return null;
      const pairs = listPeerPairs(node, runningNodes, (peer) => listAffectedPorts(spec, node, peer));
      return pairs.length === 0 ? null : { kind: 'loss', pairs, percent };
    },
    // Returns the outcomes that a connection attempt may have, or null if the fault does not affect the attempt.
    findExpectedReach: (from, to, port) => {
      const isProbeAffected = isLinkAffected(from, to) && listAffectedPorts(spec, from, to).includes(port);
      // An affected connection attempt either succeeds, or loses a packet and gets no response in time.
      return isProbeAffected ? ['open', 'silent'] : null;
    },
    // The fault must also affect packets of the system under test, and not only probes. Each such packet is a "hit".
    traffic: {
      isExpectedBetween: (a, b) => isLinkAffected(a, b) && hasRegularTraffic(spec, a, b),
      countHits: (nodeState) => nodeState.blockedTraffic.packets,
    },
    checkCounters: (_rules, nodeStates) => nodeStates.map((nodeState) => checkLossRate(percent, nodeState)),
    probeRounds: PROBE_ROUNDS,
  };
}

/** Checks that a node has received enough packets, and has dropped about the intended share of them. */
function checkLossRate(percent: number, nodeState: NodeRuleState): CounterCheck {
  const nodeName = nodeState.node.name;
  // The fault has two rules with counters. The first counts all packets, and the second counts the dropped packets.
  const [received = 0, lost = 0] = nodeState.blockedTraffic.packetsByRule;

  // The number of lost packets follows a binomial distribution.
  const lossProbability = percent / 100;
  const expectedLost = received * lossProbability;
  const standardDeviation = Math.sqrt(expectedLost * (1 - lossProbability));
  const isWithinTolerance = Math.abs(lost - expectedLost) <= MAX_STANDARD_DEVIATIONS * standardDeviation;

  return {
    nodeNames: [nodeName],
    claim:
      `${nodeName}: ${lost} of ${received} packets lost (${percent} % expected; the check needs at least ` +
      `${MIN_PACKETS} packets)`,
    holds: received >= MIN_PACKETS && lost > 0 && isWithinTolerance,
  };
}
