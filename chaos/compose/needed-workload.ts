/**
 * Finds out whether the faults of a run hit nodes that the clients need. A fault on any other node proves nothing. For
 * example, a static page keeps working when the database dies.
 *
 * A node counts as needed if clients send their requests to it, if a call failed during its fault, or if a call waited
 * until its fault was healed. It also counts as needed if it has clearly more network traffic while the clients run
 * than while they are stopped. This last rule covers systems that hide a fault from their clients.
 *
 * The result is written to the history, where the checker `needed` in ./claims.ts reads it.
 */
import { CallTracker } from '../core/history/call.ts';
import type { Call } from '../core/history/call.ts';
import { FAULT_EVENT } from '../core/history/events.ts';
import type { RunContext } from '../core/run-context.ts';
import { computeQuantile } from '../core/util/quantile.ts';
import type { WorkloadClients, TargetWorkload } from '../core/workload.ts';
import { isCustomCall } from '../workloads/custom/history.ts';
import { NEEDED_CHECKS, UNNEEDED_NODES_EVENT } from './claims.ts';
import type { TargetCluster } from './cluster.ts';
import { isClientFacing } from './target.ts';
import type { TargetDescription } from './target.ts';

/** How long packets are counted. This is long enough to include the traffic of a timer that fires once a second. */
const MEASUREMENT_MS = 1_200;
/**
 * A node counts as needed if its packet count under load exceeds this threshold:
 *
 *   MIN_TRAFFIC_FACTOR * idle packets + extra packets
 */
const MIN_TRAFFIC_FACTOR = 2;
/**
 * The extra packets in the threshold above. If the clients made fewer calls than this, the number of calls is used
 * instead. A needed node easily exceeds it, because a call takes at least two packets, and clients make at least ten
 * calls a second by default.
 */
const MIN_EXTRA_PACKETS = 10;
/**
 * A call counts as delayed if its duration exceeds this threshold, whose margins are guesses for a busy machine:
 *
 *   MIN_DELAY_FACTOR * usual duration + MIN_EXTRA_DELAY_MS
 */
const MIN_DELAY_FACTOR = 2;
const MIN_EXTRA_DELAY_MS = 500;
/** The usual duration is this quantile of the calls before any fault. It leaves out a few slow calls at the start. */
const USUAL_DURATION_QUANTILE = 0.9;

interface WatchedFault {
  readonly nodes: readonly string[];
  /** Whether the lab has begun to remove the fault. Waiting calls may end before the removal is complete. */
  isHealing: boolean;
  /** Infinity while the fault is active. */
  healedAt: number;
}

/**
 * Creates the workload that collects the data for the claim `needed`, which states that the faults hit needed nodes. A
 * run makes this claim by default if the target has an internal service, to which clients send no requests.
 */
export function createNeededWorkload(target: TargetDescription): TargetWorkload {
  const hasInternalService = Object.values(target.services).some(
    (service) => !isClientFacing(service, target),
  );
  return {
    ...NEEDED_CHECKS,
    defaultClaims: hasInternalService ? { needed: true } : {},
    open: (context, { claims }) => ('needed' in claims ? createNeedMonitor(context) : null),
  };
}

/** Creates the running part of the workload. It sends no requests, and only observes calls, faults and traffic. */
function createNeedMonitor(context: RunContext): WorkloadClients {
  const { history, time, signal } = context;
  const cluster = context.cluster as TargetCluster;

  // `cluster.servers` are the nodes to which clients send their requests.
  const neededNodes = new Set(cluster.servers.map(({ name }) => name));
  const faultsById = new Map<number, WatchedFault>();
  /** The durations of the successful calls before any fault, by the name of the called function. */
  const usualDurationsByName = new Map<string, number[]>();

  const callTracker = new CallTracker();
  let completedCallCount = 0;
  /** Whether a workload that the user has defined has made a call. */
  let hasCustomCalls = false;

  // These two values are measured after the last fault, while the clients are still running.
  let packetsUnderLoad: ReadonlyMap<string, number> = new Map();
  let callCountUnderLoad = 0;

  const recordUsualDuration = ({ f: name, invokedAt, endedAt }: Call): void => {
    const durationsMs = usualDurationsByName.get(name) ?? [];
    durationsMs.push(endedAt - invokedAt);
    usualDurationsByName.set(name, durationsMs);
  };

  /** Checks whether a call that has just ended was affected by the fault. */
  const isAffected = (call: Call, fault: WatchedFault): boolean => {
    const isFaultActive = fault.healedAt === Infinity;
    if (isFaultActive && call.outcome !== 'ok') return true;

    const hasOutlastedFault = fault.isHealing && call.invokedAt < fault.healedAt;
    return hasOutlastedFault && isDelayed(call, usualDurationsByName.get(call.f));
  };

  history.addListener((op) => {
    if (FAULT_EVENT.is(op) && op.value.phase === 'lifting') {
      const fault = faultsById.get(op.value.id);
      if (fault !== undefined) fault.isHealing = true;
    }

    // The history records the start and the end of a call separately. The tracker returns the call when it ends.
    const call = callTracker.add(op);
    if (call === null) return;

    completedCallCount += 1;
    if (!hasCustomCalls) hasCustomCalls = isCustomCall(call);
    if (faultsById.size === 0 && call.outcome === 'ok') recordUsualDuration(call);

    const noticedFaults = [...faultsById.values()].filter((fault) => isAffected(call, fault));
    for (const name of noticedFaults.flatMap(({ nodes }) => nodes)) neededNodes.add(name);
  });

  /**
   * Lists the nodes of the faults that seem pointless so far, because they affected no node that is known to be needed.
   */
  const listUnneededNodes = (): readonly string[] => {
    // A stable endpoint is a proxy that the lab runs in front of one node. If the proxy was used, the node is needed.
    const usedEndpoints = cluster.stableEndpoints.filter(({ proxy }) => proxy.isUsed);
    const nodesWithUsedProxy = usedEndpoints.map(({ node }) => node);
    // If the proxies were used but no user-defined workload made a call, the requests came from outside the lab, such
    // as from a test's own code. The lab cannot see whether those requests failed, so it reports no node as unneeded.
    if (nodesWithUsedProxy.length > 0 && !hasCustomCalls) return [];

    const isUnneeded = (name: string): boolean =>
      !neededNodes.has(name) && !nodesWithUsedProxy.includes(name);
    const nodesPerFault = Array.from(faultsById.values(), ({ nodes }) => nodes);
    const unneededNodes = nodesPerFault.filter((faultNodes) => faultNodes.every(isUnneeded)).flat();
    return [...new Set(unneededNodes)];
  };

  /** Counts the packets of each seemingly unneeded node for `MEASUREMENT_MS`, and returns the counts by node name. */
  const measureTraffic = async (): Promise<ReadonlyMap<string, number>> => {
    const nodes = cluster.nodes.filter(({ name }) => listUnneededNodes().includes(name));
    // The sidecar is a helper container that observes the node's network.
    const readPacketCounts = () =>
      Promise.all(nodes.map(async (node) => (node.isUp ? node.sidecar.countPackets() : 0)));

    const countsBefore = await readPacketCounts();
    if (nodes.length > 0) await time.wait(MEASUREMENT_MS, signal);
    const countsAfter = await readPacketCounts();

    const packetsByNode = new Map<string, number>();
    for (const [index, node] of nodes.entries()) {
      packetsByNode.set(node.name, (countsAfter[index] ?? 0) - (countsBefore[index] ?? 0));
    }
    return packetsByNode;
  };

  return {
    // The lab calls this just before it injects a fault.
    watch: ({ id, spec, nodes }) => {
      // For a partition that cuts off some nodes from the rest, only the nodes that are cut off count as affected.
      const fault: WatchedFault = { nodes: spec.isolated ?? nodes, isHealing: false, healedAt: Infinity };
      faultsById.set(id, fault);
      return {
        onHealed: (healedAt) => {
          fault.isHealing = true;
          fault.healedAt = healedAt;
        },
      };
    },

    // The lab calls this after the last fault has been healed, while the clients are still running.
    coolDown: async () => {
      const callCountBefore = completedCallCount;
      packetsUnderLoad = await measureTraffic();
      callCountUnderLoad = completedCallCount - callCountBefore;
    },

    readFinal: async (isRunComplete) => {
      if (!isRunComplete) return;

      // The clients have stopped by now, so this measures the idle traffic.
      const idlePacketsByNode = await measureTraffic();
      const extraPackets = Math.min(MIN_EXTRA_PACKETS, callCountUnderLoad);
      for (const [name, idlePackets] of idlePacketsByNode) {
        const threshold = MIN_TRAFFIC_FACTOR * idlePackets + extraPackets;
        if ((packetsUnderLoad.get(name) ?? 0) > threshold) neededNodes.add(name);
      }

      history.add(UNNEEDED_NODES_EVENT.createOp(listUnneededNodes()));
    },
  };
}

/** Checks whether the call was clearly slower than usual. Without any usual durations, no call counts as delayed. */
function isDelayed({ invokedAt, endedAt }: Call, usualDurationsMs: readonly number[] | undefined): boolean {
  if (usualDurationsMs === undefined) return false;

  const usualMs = computeQuantile(usualDurationsMs, USUAL_DURATION_QUANTILE);
  return endedAt - invokedAt > MIN_DELAY_FACTOR * usualMs + MIN_EXTRA_DELAY_MS;
}
