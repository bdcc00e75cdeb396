/** Resumes the frozen nodes of a process cluster whose lab is dead. They then notice this and end. */
import { readRunFile, signalNode } from './run-file.ts';

export function continueProcesses(directory: string): void {
  for (const pid of readRunFile(directory)?.nodes ?? []) signalNode(pid, directory, 'SIGCONT');
}
