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

interface StoppedContainer {
  readonly id: string;
  /** Starts the container. It is called as soon as the helper is watching for the container's processes. */
  readonly start: () => Promise<void>;
}

/** How long a script waits for the first process of a container that is about to start. */
const START_WAIT_SECONDS = 30;
/** How long the processes of a starting container stay suspended, so that the script can attach a tracer to them. */
const SUSPENSION_SECONDS = 0.3;

/**
 * Runs a bash script with access to the processes of `container`. The script can use two variables: `$first` is the id
 * of the container's main process, and `$pids` lists the ids of all its processes.
 *
 * If the container is no longer running when the script ends, the last line of the output is `killed`.
 */
export function runWithProcessAccess(
  engine: ContainerRuntimeClient,
  runId: string,
  container: RunningContainer | StoppedContainer,
  script: string,
): Promise<ContainerResult> {
  const { id } = container;
  const isRunning = 'pid' in container;
  const findProcessesScript = isRunning ? createLookupScript(container) : createInterceptionScript(id);
  const reportExitScript = `grep -qs ${id} /proc/$first/cgroup || echo killed`;
  const tracingCapabilities = script.includes('strace') ? ['SYS_PTRACE', 'DAC_READ_SEARCH'] : [];

  return runInTemporaryContainer(engine, {
    runId,
    image: FAULTS_IMAGE,
    script: `${findProcessesScript}\n(${script})\n${reportExitScript}`,
    capabilities: ['KILL', ...tracingCapabilities],
    sharesHostPidNamespace: true,
    ...(isRunning ? {} : { onStarted: container.start }),
  });
}

/**
 * Creates the script that sets `$first` and `$pids` for a running container. The script first checks the main process,
 * because the container may have exited, and another process may have got its process id.
 */
function createLookupScript({ id, pid }: RunningContainer): string {
  return `first=${pid}
grep -qs ${id} /proc/$first/cgroup || { echo 'its processes are in no control group of their own'; exit 1; }
pids=$(${createListingCommand(id)})`;
}

/**
 * Creates the script that waits for a container to start, and then sets `$first` and `$pids`. The container runtime's
 * own process does not count. The processes are suspended for a moment, so that they do no work before a tracer has
 * attached to them.
 */
function createInterceptionScript(containerId: string): string {
  const listingCommand = createListingCommand(containerId);
  return `until read -r first _ < <(${listingCommand}) &&
  [ -n "$first" ] && grep -qsvE '^(runc|crun)' /proc/$first/comm; do
  [ $SECONDS -lt ${START_WAIT_SECONDS} ] || { echo 'none of its processes appeared'; exit 1; }
  sleep 0.002
done
kill -STOP $first; pids=$(${listingCommand}); kill -STOP $pids
(sleep ${SUSPENSION_SECONDS}; kill -CONT $pids) 2>/dev/null &`;
}

/**
 * Creates the command that prints the ids of a container's processes on one line, in ascending order. A process belongs
 * to the container if the name of its control group (/proc/PID/cgroup) contains the container's id.
 */
function createListingCommand(containerId: string): string {
  return `grep -ls ${containerId} /proc/[0-9]*/cgroup | cut -d / -f 3 | sort -n | xargs`;
}
