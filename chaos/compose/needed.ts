/**
 * A fault of a service that no call needs proves nothing: a static page survives the death of the database. A service
 * is needed if clients use it, or if a call failed during its fault. A sound project may hide the fault, so otherwise
 * the lab compares the service's traffic with and without the clients.
 */
import { CallTracker } from '../core/history/call.ts';
import type { RunContext } from '../core/lab.ts';
import type { WorkloadClients, TargetWorkload } from '../core/workload.ts';
import { isCustom } from '../workloads/custom/history.ts';
import { NEEDED_CHECKS, UNNEEDED } from './claims.ts';
import type { TargetCluster } from './cluster.ts';
import { servesClients } from './target.ts';
import type { Description } from './target.ts';

/** Long enough to see a timer of one second in the project. */
const METER_MS = 1_200;
/** A request and its answer are at least two packets, and clients make at least ten calls a second by default. */
const PACKETS_MIN = 10;

export function neededWorkload(target: Description): TargetWorkload {
  const hasOthers = Object.values(target.services).some((service) => !servesClients(service, target));
  return {
    ...NEEDED_CHECKS,
    defaultClaims: hasOthers ? { needed: true } : {},
    open: (lab, { claims }) => ('needed' in claims ? meterOf(lab) : null),
  };
}

function meterOf({ history, time, signal, ...lab }: RunContext): WorkloadClients {
  const cluster = lab.cluster as TargetCluster;
  const known = new Set(cluster.servers.map(({ name }) => name));
  /** the victims of each fault */
  const faults: (readonly string[])[] = [];
  const inForce = new Set<readonly string[]>();
  const [calls, seen] = [new CallTracker(), { ended: 0, hasCustom: false }];
  history.listen((op) => {
    const call = calls.add(op);
    if (call === null) return;
    seen.ended += 1;
    seen.hasCustom ||= isCustom(call);
    if (call.outcome !== 'ok') for (const name of [...inForce].flat()) known.add(name);
  });
  const doubtful = (): readonly string[] => {
    // The lab cannot see the calls that a test makes itself.
    const dialled = cluster.stableEndpoints.filter(({ proxy }) => proxy.isUsed).map(({ node }) => node);
    if (dialled.length > 0 && !seen.hasCustom) return [];
    const isIdle = (victims: readonly string[]): boolean =>
      victims.every((name) => !known.has(name) && !dialled.includes(name));
    return [...new Set(faults.filter(isIdle).flat())];
  };
  /** @returns by node: its packets in `METER_MS` */
  const meter = async (): Promise<ReadonlyMap<string, number>> => {
    const nodes = cluster.nodes.filter(({ name }) => doubtful().includes(name));
    const read = () => Promise.all(nodes.map(async (node) => (node.isUp ? node.sidecar.countPackets() : 0)));
    const before = await read();
    if (nodes.length > 0) await time.wait(METER_MS, signal);
    const after = await read();
    return new Map(nodes.map(({ name }, i) => [name, (after[i] ?? 0) - (before[i] ?? 0)]));
  };
  let busy = { packets: new Map() as ReadonlyMap<string, number>, calls: 0 };
  return {
    watch: ({ spec, nodes }) => {
      const victims = spec.isolated ?? nodes;
      faults.push(victims);
      inForce.add(victims);
      return { onHealed: () => void inForce.delete(victims) };
    },
    coolDown: async () => {
      const before = seen.ended;
      busy = { packets: await meter(), calls: seen.ended - before };
    },
    readFinal: async (isWhole) => {
      if (!isWhole) return;
      for (const [name, idle] of await meter())
        if ((busy.packets.get(name) ?? 0) > 2 * idle + Math.min(PACKETS_MIN, busy.calls)) known.add(name);
      history.add(UNNEEDED.op(doubtful()));
    },
  };
}
