/**
 * The chart on a real kubelet. story.ts runs in namespaces of its own for network, mounts and processes, so the cluster
 * reaches no network and changes no firewall or setting of the kernel. Needs root, Docker, containerd and micromamba.
 */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { connectEngine } from '../../chaos/backends/docker/engine.ts';
import { ensureNodeImage, NODE_IMAGE } from '../../gate/cluster/containers/image.ts';
import { docker } from '../../chaos/test/support/docker.ts';
import { deferCleanUp } from '../../chaos/test/support/clean-up.ts';
import { useSandbox } from '../support/sandbox.ts';
import { CONTAINERD_STATE, IMAGES, NODE_COPY, PAUSE_IMAGE } from './machine.ts';
import { serverProgram, TOOLS } from './tools.ts';

/**
 * A kubelet insists on changing six settings of the kernel, so it gets copies of them. The shell stays as process 1,
 * because somebody has to reap the shims of containerd.
 */
const INIT = `set -e
for fixed in /run /var/lib /var/log; do mount -t tmpfs tmpfs $fixed; done
for shared in /proc/sys/vm /proc/sys/kernel; do mount --bind -o ro $shared $shared; done
for setting in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops kernel/keys/root_max{keys,bytes}
do copy=$(mktemp -p /run) && cat /proc/sys/$setting >$copy && mount --bind $copy /proc/sys/$setting; done
ip link set lo up
"$@"
exit`;

const play = useSandbox({
  async prepare(directory) {
    for (const install of Object.values(TOOLS)) install();
    serverProgram('kubelet');
    await ensureNodeImage(await connectEngine(), () => undefined, new AbortController().signal);
    await saveImages(directory);
    const namespaces = ['--net', '--mount', '--pid', '--fork', '--mount-proc', '--kill-child'];
    const story = path.join(import.meta.dirname, 'story.ts');
    return [...namespaces, 'bash', '-c', INIT, 'init', process.execPath, story, directory];
  },
  cgroups: `for id in $(ls $1/${CONTAINERD_STATE}/io.containerd.runtime.v2.task/k8s.io)
    do echo /sys/fs/cgroup/{,*/}k8s.io/$id; done`,
});

describe('the installed chart', () => {
  it.each([
    ['runs nodes without privileges or warnings, in the zone of their machine', 'hardening'],
    ['scales to five replicas and back without a failed write', 'scaling'],
    ['updates one pod at a time without a failed write', 'rollingUpdate'],
    ['allows one eviction and refuses a second', 'eviction'],
    ['keeps every acknowledged write when all nodes are killed', 'killAll'],
    ['accepts a new token without a restart', 'newToken'],
    ['restores a deleted key from a backup', 'backup'],
    ['leaves its data and identities to the plain manifests', 'plainManifests'],
  ])('%s', (_, step) => play(step));
});

/** Every pod needs an image whose process only holds its namespaces. Without a registry, `sleep` does that. */
async function saveImages(directory: string): Promise<void> {
  const untag = deferCleanUp('docker rmi "$@"', PAUSE_IMAGE, NODE_COPY);
  await docker(['tag', NODE_IMAGE, NODE_COPY]);
  writeFileSync(path.join(directory, 'Dockerfile'), `FROM ${NODE_COPY}\nENTRYPOINT ["sleep", "infinity"]\n`);
  await docker(['build', '--tag', PAUSE_IMAGE, directory]);
  await docker(['save', '--output', path.join(directory, IMAGES), NODE_COPY, PAUSE_IMAGE]);
  await untag();
}
