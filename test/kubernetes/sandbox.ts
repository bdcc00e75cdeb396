/**
 * Runs story.ts in namespaces of its own for network, mounts and processes. So the cluster reaches no network, changes
 * no firewall and no setting of this machine's kernel, and all its processes end with the first.
 */
import { spawn } from 'node:child_process';
import { existsSync, globSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { poll } from '../../chaos/kernel/poll.ts';
import { connectEngine } from '../../chaos/backends/containers/engine.ts';
import { ensureNodeImage, NODE_IMAGE } from '../../chaos/backends/containers/image.ts';
import { docker } from '../secondday/docker.ts';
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

/**
 * @param given an image of the node in Docker; default: that of this source
 * @returns the exit code of the story
 */
export async function playInSandbox(
  directory: string,
  given: string | undefined,
  signal: AbortSignal,
): Promise<number> {
  if (process.getuid?.() !== 0) throw new Error('a kubelet needs root');
  for (const install of Object.values(TOOLS)) install();
  serverProgram('kubelet');
  if (given === undefined) await ensureNodeImage(await connectEngine(), (line) => console.log(line), signal);
  await saveImages(directory, given ?? NODE_IMAGE, signal);

  const story = fileURLToPath(new URL('story.ts', import.meta.url));
  const namespaces = ['--net', '--mount', '--pid', '--fork', '--mount-proc', '--kill-child'];
  const command = ['bash', '-c', INIT, 'init', process.execPath, story, directory];
  const child = spawn('unshare', [...namespaces, ...command], {
    stdio: 'inherit',
    signal,
    killSignal: 'SIGKILL',
  });
  try {
    return await new Promise((resolve, reject) => {
      child.on('error', reject);
      child.on('exit', (code) => resolve(code ?? 1));
    });
  } finally {
    await removeControlGroups(directory);
  }
}

/** Every pod needs an image whose process only holds its namespaces. Without a registry, `sleep` does that. */
async function saveImages(directory: string, image: string, signal: AbortSignal): Promise<void> {
  writeFileSync(path.join(directory, 'Dockerfile'), `FROM ${image}\nENTRYPOINT ["sleep", "infinity"]\n`);
  await docker(['build', '--tag', PAUSE_IMAGE, directory], { signal });
  try {
    await docker(['tag', image, NODE_COPY]);
    await docker(['save', '--output', path.join(directory, IMAGES), NODE_COPY, PAUSE_IMAGE], { signal });
  } finally {
    await docker(['rmi', PAUSE_IMAGE, NODE_COPY]);
  }
}

/** They outlive the containers, and can be removed as soon as the kernel has ended their processes. */
async function removeControlGroups(directory: string): Promise<void> {
  const tasks = path.join(directory, CONTAINERD_STATE, 'io.containerd.runtime.v2.task', 'k8s.io');
  const ids = existsSync(tasks) ? readdirSync(tasks) : [];
  const remove = async (): Promise<true | null> => {
    try {
      for (const group of globSync(ids.map((id) => `/sys/fs/cgroup/{,*/}k8s.io/${id}`))) rmdirSync(group);
      return true;
    } catch {
      return null;
    }
  };
  if ((await poll(remove, { everyMs: 200, budgetMs: 20_000 })) === null)
    console.error('left behind: control groups in /sys/fs/cgroup, below k8s.io');
}
