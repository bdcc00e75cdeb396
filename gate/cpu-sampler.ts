/** Records how long each node and the lab ran, and waited for a processor. ./unstarved-clock.ts reads the samples. */
import type { RunContext } from 'aethel-chaos/plugin';
import type { LatticeCluster } from './cluster/cluster.ts';
import { localCpuTimes } from './cluster/cpu-times.ts';
import type { ClusterCpuTimes, CpuTimes } from './cluster/cpu-times.ts';
import { OBSERVED } from './observations.ts';

/** Well below the shortest limit. A sample costs about a millisecond of processor time. */
const EVERY_MS = 250;

export interface LocalProcess {
  readonly name: string;
  /** null: it does not run */
  readonly pid: number | null;
}

/** Does nothing with simulated nodes. @param others are sampled like nodes. @returns how to stop it */
export function sampleCpu(
  lab: RunContext,
  cluster: LatticeCluster,
  others: () => Iterable<LocalProcess>,
): () => Promise<void> {
  const { history, time } = lab;
  const stopping = new AbortController();
  const read = async () => ({
    machine:
      (await cluster.cpuTimes?.().then(
        (all) => including(all, others()),
        () => null,
      )) ?? null,
    own: localCpuTimes(process.pid),
    at: history.now(),
  });
  const loop = async (): Promise<void> => {
    let before = await read();
    if (before.machine === null)
      lab.progress('waiting for a processor cannot be measured: time limits double');
    while (!stopping.signal.aborted) {
      await time.wait(EVERY_MS, stopping.signal);
      const lateMs = Math.max(0, Math.round(history.now() - before.at - EVERY_MS));
      const now = await read();
      const nodes = [...(now.machine?.nodes ?? [])].map(
        ([name, times]) => [name, since(before.machine?.nodes.get(name), times)] as const,
      );
      const sample = {
        ms: Math.round(now.at - before.at),
        lateMs,
        lab: now.own && since(before.own, now.own),
        cluster: now.machine && { cores: now.machine.cores, nodes: Object.fromEntries(nodes) },
      };
      history.add(OBSERVED.cpu.op(sample), now.at);
      before = now;
    }
  };
  const looping = cluster.cpuTimes === undefined ? Promise.resolve() : loop();
  return () => {
    stopping.abort();
    return looping;
  };
}

function including({ cores, nodes }: ClusterCpuTimes, others: Iterable<LocalProcess>): ClusterCpuTimes {
  const all = new Map(nodes);
  for (const { name, pid } of others) {
    const times = pid === null ? null : localCpuTimes(pid);
    if (times !== null) all.set(name, times);
  }
  return { cores, nodes: all };
}

/** A process counts from its first sample on. */
function since(before: CpuTimes | null | undefined, now: CpuTimes): Omit<CpuTimes, 'pid'> {
  const first = before?.pid === now.pid ? before : now;
  const grown = (part: keyof CpuTimes): number => Math.max(0, Math.round(now[part] - first[part]));
  return { ranMs: grown('ranMs'), waitedMs: grown('waitedMs'), usedMs: grown('usedMs') };
}
