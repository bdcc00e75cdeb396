/** @see https://man7.org/linux/man-pages/man5/proc_pid_stat.5.html */

/** USER_HZ is 100 on every Linux. */
const MS_PER_TICK = 10;

export interface ProcStat {
  readonly pid: number;
  readonly parent: number;
  /** it has ended, and nobody has reaped it */
  readonly isZombie: boolean;
  /** processor time of all its threads */
  readonly usedMs: number;
}

/** @param text of /proc/PID/stat. If it is empty, the numbers are NaN */
export function parseProcStat(text: string): ProcStat {
  // Skip the process name, which may contain spaces and brackets.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const usedMs = (Number(fields[11]) + Number(fields[12])) * MS_PER_TICK;
  return { pid: parseInt(text), parent: Number(fields[1]), isZombie: fields[0] === 'Z', usedMs };
}
