/**
 * What Linux tells about the processor time of a process.
 *
 * @see https://docs.kernel.org/scheduler/sched-stats.html
 */
import { readFileSync } from 'node:fs';

/** Since the start of the process. */
export interface CpuTimes {
  readonly pid: number;
  /** its main thread had a processor */
  readonly ranMs: number;
  /** its main thread had work, but no processor */
  readonly waitedMs: number;
  /** processor time of all its threads */
  readonly usedMs: number;
}

export interface ClusterCpuTimes {
  /** of the nodes' machine */
  readonly cores: number;
  /** by name, those that run */
  readonly nodes: ReadonlyMap<string, CpuTimes>;
}

/** @returns null if the process is gone, or this is not Linux */
export function localCpuTimes(pid: number): CpuTimes | null {
  try {
    return parseCpuTimes(['stat', 'schedstat'].map((file) => readFileSync(`/proc/${pid}/${file}`)).join(' '));
  } catch {
    return null;
  }
}

/** @param text /proc/PID/stat, then /proc/PID/schedstat. @returns null if the kernel does not count */
export function parseCpuTimes(text: string): CpuTimes | null {
  const [ranNs = 0, waitedNs = 0] = text.trim().split(/\s+/).slice(-3).map(Number);
  if (!(ranNs > 0)) return null;
  return { pid: parseInt(text), ranMs: ranNs / 1e6, waitedMs: waitedNs / 1e6, usedMs: parseUsedMs(text) };
}

/**
 * Returns the processor time of all threads of a process.
 *
 * @see https://man7.org/linux/man-pages/man5/proc_pid_stat.5.html
 */
export function parseUsedMs(stat: string): number {
  const msPerTick = 10;
  // The name of the process comes first, and may contain spaces and brackets.
  const afterName = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const [userTicks, systemTicks] = afterName.slice(11, 13);
  return (Number(userTicks) + Number(systemTicks)) * msPerTick;
}
