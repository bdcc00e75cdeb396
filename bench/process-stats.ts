/**
 * Reads the CPU time and the memory use of a process from Linux's /proc file system, for benchmarks and memory tests.
 * The readers return NaN if the process does not exist or the system has no /proc.
 */
import { readFileSync } from 'node:fs';
import { parseProcStat } from '../chaos/backends/proc-stat.ts';

const BYTES_PER_KIB = 1024;

/** Reads the CPU time that all threads of the process have used since it started. */
export function readProcessCpuMs(pid: number | undefined): number {
  return parseProcStat(readProcFile(pid, 'stat')).cpuTimeMs;
}

/** Reads the size of the process's resident anonymous memory, which is the memory that no file backs. */
export function readAnonymousMemoryBytes(pid: number | undefined): number {
  return parseMemoryBytes(readProcFile(pid, 'status'), 'RssAnon');
}

/** Reads the size of the process's resident memory, which includes anonymous memory and mapped files. */
export function readResidentMemoryBytes(pid: number | undefined): number {
  return parseMemoryBytes(readProcFile(pid, 'status'), 'VmRSS');
}

/** Reads the largest size that the process's resident memory has ever had. */
export function readPeakResidentMemoryBytes(pid: number | undefined): number {
  return parseMemoryBytes(readProcFile(pid, 'status'), 'VmHWM');
}

/** Extracts one memory size from the text of /proc/PID/status. Returns NaN if the text lacks the field. */
export function parseMemoryBytes(statusText: string, field: 'RssAnon' | 'VmHWM' | 'VmRSS'): number {
  const fieldPattern = new RegExp(`^${field}:\\s+(\\d+) kB`, 'm');
  const sizeKib = Number(fieldPattern.exec(statusText)?.[1]);
  return sizeKib * BYTES_PER_KIB;
}

/** Returns the text of a file in /proc/PID, or an empty string if the file cannot be read. */
function readProcFile(pid: number | undefined, fileName: string): string {
  try {
    return readFileSync(`/proc/${pid}/${fileName}`, 'utf8');
  } catch {
    return '';
  }
}
