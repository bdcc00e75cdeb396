/**
 * Resumes the frozen nodes of a run whose lab process has died, for a cluster whose nodes are plain processes. The
 * reaper (../reaper-process.ts), which outlives the lab for this purpose, is the only caller.
 */
import { readRunFile, signalNode } from './run-file.ts';

/** Sends SIGCONT to every node of the cluster in `directory`. The nodes then notice that the lab is gone, and exit. */
export function resumeFrozenProcesses(directory: string): void {
  const nodePids = readRunFile(directory)?.nodes ?? [];
  for (const pid of nodePids) signalNode(pid, directory, 'SIGCONT');
}
