/** What Linux knows of a process. */
import { readFileSync } from 'node:fs';
import { parseProcStat } from '../chaos/backends/proc-stat.ts';

/** Processor time of all its threads. NaN where there is no /proc. */
export function cpuMsOf(pid: number | undefined): number {
  return parseProcStat(procFile(pid, 'stat')).usedMs;
}

/** NaN where there is no /proc. */
export function anonymousBytesOf(pid: number | undefined): number {
  return bytesIn(procFile(pid, 'status'), 'RssAnon');
}

/** Anonymous memory and mapped files. NaN where there is no /proc. */
export function residentBytesOf(pid: number | undefined): number {
  return bytesIn(procFile(pid, 'status'), 'VmRSS');
}

/** The most that was ever resident. NaN where there is no /proc. */
export function peakResidentBytesOf(pid: number | undefined): number {
  return bytesIn(procFile(pid, 'status'), 'VmHWM');
}

/** One size from the text of /proc/PID/status. NaN where the text lacks it. */
export function bytesIn(status: string, field: 'RssAnon' | 'VmHWM' | 'VmRSS'): number {
  return Number(new RegExp(`^${field}:\\s+(\\d+) kB`, 'm').exec(status)?.[1]) * 1024;
}

function procFile(pid: number | undefined, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch {
    return '';
  }
}
