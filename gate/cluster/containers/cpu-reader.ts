/**
 * Reads the CPU times of nodes that run in containers. Docker may run in a virtual machine, whose /proc this process
 * cannot read. The times are therefore read by an unprivileged helper container, which can see all processes of the
 * Docker host. The helper keeps one shell open and uses only shell built-ins, so taking a sample starts no process.
 */
import { FAULTS_IMAGE, getRunLabels, openShell } from 'aethel-chaos/docker';
import type { ContainerNodeContext } from 'aethel-chaos/docker';
import { parseCpuTimes } from '../cpu-times.ts';
import type { ClusterCpuTimes, CpuTimes } from '../cpu-times.ts';
import type { LatticeContainer } from './node.ts';

/**
 * Prints one line for each id in `$pids`, which are the init processes of the containers. The script measures the first
 * child of the init process, which is the node, or the init process itself if it has no child. The line has the
 * contents of the files `stat` and `schedstat`, or is empty if the process has ended.
 */
const PRINT_CPU_TIMES_SCRIPT = `for pid in $pids; do
  child=; read -r child _ </proc/$pid/task/$pid/children; pid=\${child:-$pid}
  read -r stat </proc/$pid/stat && read -r sched </proc/$pid/schedstat && echo "$stat $sched" || echo
done 2>/dev/null`;

const NOBODY_USER_ID = '65534';

/** Reads the times of those nodes that are running. Calls must not overlap, because they share one shell. */
export type CpuReader = (nodes: readonly LatticeContainer[]) => Promise<ClusterCpuTimes>;

/**
 * Starts the helper container. It has the labels of the run, so it is removed together with the cluster.
 *
 * @throws Error if the kernel does not collect scheduler statistics.
 */
export async function openCpuReader({ engine, runId }: ContainerNodeContext): Promise<CpuReader> {
  const container = await engine.container.dockerode.createContainer({
    Image: FAULTS_IMAGE,
    User: NOBODY_USER_ID,
    Labels: getRunLabels(runId),
    HostConfig: { PidMode: 'host', NetworkMode: 'none', CapDrop: ['ALL'], ReadonlyRootfs: true },
  });
  await container.start();
  const shell = await openShell(container);

  const nprocResult = await shell.run(['nproc']);
  const cores = Number(nprocResult.output);

  const initProcessFiles = await shell.run(['cat', '/proc/1/stat', '/proc/1/schedstat']);
  if (parseCpuTimes(initProcessFiles.output) === null)
    throw new Error(
      'the kernel of the Docker host does not report how long processes wait for a CPU (/proc/PID/schedstat)',
    );

  return async (nodes) => {
    const runningNodes = nodes.filter(({ pid }) => pid !== null);
    const pids = runningNodes.map(({ pid }) => pid).join(' ');
    const { output } = await shell.run(['eval', `pids='${pids}'; ${PRINT_CPU_TIMES_SCRIPT}`]);
    const lines = output.split('\n');

    const timesByName = new Map<string, CpuTimes>();
    for (const [i, node] of runningNodes.entries()) {
      const times = parseCpuTimes(lines[i] ?? '');
      if (times !== null) timesByName.set(node.name, times);
    }
    return { cores, nodes: timesByName };
  };
}
