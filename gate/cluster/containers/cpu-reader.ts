/**
 * Reads the processor times of all nodes on the engine's machine, which may be a virtual one. One container without
 * privileges sees the processes there. Its shell stays open and starts no process for a sample.
 */
import { FAULTS_IMAGE, getRunLabels, openShell } from 'aethel-chaos/docker';
import type { ContainerNodeContext } from 'aethel-chaos/docker';
import { parseCpuTimes } from '../cpu-times.ts';
import type { ClusterCpuTimes } from '../cpu-times.ts';
import type { LatticeContainer } from './node.ts';

/** Prints one line for each of `$pids`. The node is the first child of its container's init process. */
const SCRIPT = `for pid in $pids; do
  child=; read -r child _ </proc/$pid/task/$pid/children; pid=\${child:-$pid}
  read -r stat </proc/$pid/stat && read -r sched </proc/$pid/schedstat && echo "$stat $sched" || echo
done 2>/dev/null`;

export type CpuReader = (nodes: readonly LatticeContainer[]) => Promise<ClusterCpuTimes>;

/** Its container has the run's labels, and so ends with the cluster. Call the reader once at a time. */
export async function openCpuReader({ engine, runId }: ContainerNodeContext): Promise<CpuReader> {
  const container = await engine.container.dockerode.createContainer({
    Image: FAULTS_IMAGE,
    User: '65534',
    Labels: getRunLabels(runId),
    HostConfig: { PidMode: 'host', NetworkMode: 'none', CapDrop: ['ALL'], ReadonlyRootfs: true },
  });
  await container.start();
  const shell = await openShell(container);
  const cores = Number((await shell.run(['nproc'])).output);
  if (parseCpuTimes((await shell.run(['cat', '/proc/1/stat', '/proc/1/schedstat'])).output) === null)
    throw new Error('the engine does not show how long processes wait');
  return async (all) => {
    const running = all.filter(({ pid }) => pid !== null);
    const pids = running.map(({ pid }) => pid).join(' ');
    const lines = (await shell.run(['eval', `pids='${pids}'; ${SCRIPT}`])).output.split('\n');
    const nodes = running.flatMap(({ name }, i) => {
      const times = parseCpuTimes(lines[i] ?? '');
      return times === null ? [] : [[name, times] as const];
    });
    return { cores, nodes: new Map(nodes) };
  };
}
