/** What Linux knows of a process. */
import { readdirSync, readFileSync } from 'node:fs';

/** USER_HZ is 100 on every Linux. */
const MS_PER_TICK = 10;
const PAGE_BYTES = 4_096;

/** Processor time of all its threads. NaN where there is no /proc. */
export function cpuMsOf(pid: number | undefined): number {
  return cpuMsIn(procFile(pid, 'stat'));
}

/** Processor time by thread name; threads with the same name are summed. */
export function threadCpuMsOf(pid: number | undefined): ReadonlyMap<string, number> {
  const stats = readdirSync(`/proc/${pid}/task`).map((thread) => procFile(pid, `task/${thread}/stat`));
  return threadCpuMsIn(stats.join(''));
}

/** The same from the threads' `stat` files, one line each. */
export function threadCpuMsIn(stats: string): ReadonlyMap<string, number> {
  const threads = new Map<string, number>();
  for (const stat of stats.trim().split('\n')) {
    const name = /\((.*)\)/.exec(stat)?.[1] ?? '';
    threads.set(name, (threads.get(name) ?? 0) + cpuMsIn(stat));
  }
  return threads;
}

function cpuMsIn(stat: string): number {
  const fields = stat.split(') ')[1]?.split(' ') ?? [];
  return (Number(fields[11]) + Number(fields[12])) * MS_PER_TICK;
}

/** NaN where there is no /proc. */
export function anonymousBytesOf(pid: number | undefined): number {
  return bytesIn(procFile(pid, 'status'), 'RssAnon');
}

/** Anonymous memory and mapped files. NaN where there is no /proc. */
export function residentBytesOf(pid: number | undefined): number {
  return bytesIn(procFile(pid, 'status'), 'VmRSS');
}

/** One size from the text of /proc/PID/status. NaN where the text lacks it. */
export function bytesIn(status: string, field: 'RssAnon' | 'VmHWM' | 'VmRSS'): number {
  return Number(new RegExp(`^${field}:\\s+(\\d+) kB`, 'm').exec(status)?.[1]) * 1024;
}

/** How long its main thread has had work but no processor. NaN where there is no /proc. */
export function starvedMsOf(pid: number | undefined): number {
  return Number(procFile(pid, 'schedstat').split(' ')[1]) / 1e6;
}

/** Kernel memory of all TCP sockets, which is not charged to any process. NaN where there is no /proc. */
export function socketBytes(): number {
  return Number(/^TCP:.* mem (\d+)/m.exec(procFile(process.pid, 'net/sockstat'))?.[1]) * PAGE_BYTES;
}

function procFile(pid: number | undefined, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch {
    return '';
  }
}
