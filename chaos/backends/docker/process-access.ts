/**
 * Runs a script that can signal or trace the processes of a container from the outside. The script runs in a temporary
 * helper container that shares the PID namespace of the Docker host. The lab uses this to crash a node, and to run
 * strace on a node (./strace.ts).
 */
import type { ContainerRuntimeClient } from 'testcontainers';
import { runInTemporaryContainer } from './engine.ts';
import type { ContainerResult } from './engine.ts';
import { FAULTS_IMAGE } from './image.ts';

interface RunningContainer {
  readonly id: string;
  /** The process id of the container's main process, as the Docker host sees it. */
  readonly pid: number;
}

/**
 * Runs a bash script with access to the processes of `container`. The script can use two variables: `$first` is the id
 * of the container's main process, and `$pids` lists the ids of all its processes.
 *
 * If the container is no longer running when the script ends, the last line of the output is `killed`.
 */
export function runWithProcessAccess(
  engine: ContainerRuntimeClient,
  runId: string,
  container: RunningContainer,
  script: string,
): Promise<ContainerResult> {
  const { id, pid } = container;

  // A process belongs to the container if the name of its control group (/proc/PID/cgroup) contains the container's id.
  // The script first checks the main process, because the container may have exited, and another process may have got
  // its process id. It then finds all matching files, and cuts the process id out of each path.
  const findProcessesScript = `first=${pid}
grep -qs ${id} /proc/$first/cgroup || { echo 'its processes are in no control group of their own'; exit 1; }
pids=$(grep -ls ${id} /proc/[0-9]*/cgroup | cut -d / -f 3 | xargs)`;
  const reportExitScript = `grep -qs ${id} /proc/$first/cgroup || echo killed`;
  const tracingCapabilities = script.includes('strace') ? ['SYS_PTRACE', 'DAC_READ_SEARCH'] : [];

  return runInTemporaryContainer(engine, {
    runId,
    image: FAULTS_IMAGE,
    script: `${findProcessesScript}\n(${script})\n${reportExitScript}`,
    capabilities: ['KILL', ...tracingCapabilities],
    sharesHostPidNamespace: true,
  });
}
