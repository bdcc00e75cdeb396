/**
 * Parses the Linux file /proc/PID/stat, from which the lab and the benchmarks read the state and the CPU time of a
 * process.
 *
 * @see https://man7.org/linux/man-pages/man5/proc_pid_stat.5.html
 */

/** The file counts CPU time in ticks. On every Linux system, a second has 100 ticks (USER_HZ). */
export const MS_PER_TICK = 10;

/** The positions of the fields, counted from the first field after the process name. */
const STATE_INDEX = 0;
const PARENT_PID_INDEX = 1;
const USER_TICKS_INDEX = 11;
const SYSTEM_TICKS_INDEX = 12;

export interface ProcStat {
  readonly pid: number;
  readonly parentPid: number;
  /** Whether the process has exited, but its parent has not collected its exit status yet. */
  readonly isZombie: boolean;
  /** The CPU time that all threads of the process have used. */
  readonly cpuTimeMs: number;
}

/** Parses the content of /proc/PID/stat. If the text is empty, all numbers in the result are NaN. */
export function parseProcStat(text: string): ProcStat {
  // The text starts with "PID (name) ". The name may contain spaces and parentheses, so search from the end.
  const nameEndIndex = text.lastIndexOf(')');
  const fields = text.slice(nameEndIndex + ') '.length).split(' ');
  const usedTicks = Number(fields[USER_TICKS_INDEX]) + Number(fields[SYSTEM_TICKS_INDEX]);

  return {
    pid: parseInt(text),
    parentPid: Number(fields[PARENT_PID_INDEX]),
    isZombie: fields[STATE_INDEX] === 'Z',
    cpuTimeMs: usedTicks * MS_PER_TICK,
  };
}
