/** Runs a script beside a container: in a helper container that sees all processes of the engine's machine. */
import type { ContainerRuntimeClient } from 'testcontainers';
import { runOnce } from './engine.ts';
import { FAULTS_IMAGE } from './image.ts';

interface RunningContainer {
  readonly id: string;
  /** The id of its first process on the engine's machine. */
  readonly pid: number;
}

/**
 * The bash script gets `$first` and `$pids`: the first process and all processes of the container. If the container
 * has ended when the script does, the output ends with the line `killed`.
 */
export function runBeside(
  engine: ContainerRuntimeClient,
  runId: string,
  { id, pid }: RunningContainer,
  script: string,
): ReturnType<typeof runOnce> {
  // If the container has ended in the meantime, another process may have its process id.
  const findProcesses = `first=${pid}
grep -qs ${id} /proc/$first/cgroup || { echo 'its processes are in no control group of their own'; exit 1; }
pids=$(grep -ls ${id} /proc/[0-9]*/cgroup | cut -d / -f 3 | xargs)`;
  const reportEnd = `grep -qs ${id} /proc/$first/cgroup || echo killed`;
  const tracing = script.includes('strace') ? ['SYS_PTRACE', 'DAC_READ_SEARCH'] : [];

  return runOnce(engine, {
    runId,
    image: FAULTS_IMAGE,
    script: `${findProcesses}\n(${script})\n${reportEnd}`,
    capabilities: ['KILL', ...tracing],
    seesProcesses: true,
  });
}
