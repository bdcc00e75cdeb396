/** Five nodes under V8's profiler, as processes or in the lab's containers. */
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { startContainerCluster } from '../../chaos/backends/containers/lattice.ts';
import { bundleNode, endNodes, imageSettings, untilUnited } from '../bundled-nodes.ts';
import { threadCpuMsIn, threadCpuMsOf } from '../proc.ts';
import { contenderAt, START_LIMIT_MS, startAethel } from './aethel.ts';
import { SERVERS, type Contender } from './contender.ts';
import { Ground } from './ground.ts';

export interface Profiled {
  readonly contender: Contender;
  /** For each node, the processor time so far in ms, by the name of the thread. */
  threads(): Promise<readonly ReadonlyMap<string, number>[]>;
  /** Stops the nodes, because they write their profiles on exit. @returns those of the main threads, as JSON text */
  profiles(): Promise<readonly string[]>;
}

/** Starts the nodes, calls `use`, and removes them. */
export type ProfiledWorld = <T>(signal: AbortSignal, use: (nodes: Profiled) => Promise<T>) => Promise<T>;

const DIST = new URL('../../dist/', import.meta.url).href;
const NODE_THREADS = 'cat "$(dirname "$(grep -l MainThread /proc/[0-9]*/comm | head -n 1)")"/task/*/stat';

export const inProcesses: ProfiledWorld = async (signal, use) => {
  const ground = new Ground(signal);
  try {
    const directory = join(ground.directory, 'profiles');
    const [contender] = await startAethel(ground, profilingInto(directory));
    return await use({
      contender,
      threads: async () => contender.servers.map(({ pid }) => threadCpuMsOf(pid)),
      profiles: async () => {
        await endNodes(contender.servers);
        return contender.servers.map(({ pid }) => profileOf(directory, pid));
      },
    });
  } finally {
    await ground.close();
  }
};

/** Clients send a token, and pass through Docker's proxy, whose time is not counted. */
export const inContainers: ProfiledWorld = async (signal, use) => {
  // The image has the same bundle, so the local source maps fit.
  bundleNode();
  const runId = `profile-${randomBytes(4).toString('hex')}`;
  const env = { AETHEL_LOG_LEVEL: 'error' };
  const cluster = await startContainerCluster({ nodes: SERVERS, runId, env, signal });
  try {
    const { nodes, apiToken: token } = cluster;
    // The nodes share a volume, so each needs a directory of its own for its profile.
    for (const node of nodes) {
      await node.stop();
      await node.recreate({ env: profilingInto(node.stateDirectory) });
      await node.start();
    }
    const places = nodes.map(({ url }) => ({ http: Number(new URL(url).port) }));
    if (!(await untilUnited(places, START_LIMIT_MS, signal)))
      throw new Error('our nodes did not find each other');
    return await use({
      contender: contenderAt(places, [], { name: 'ours', about: 'in containers', token: token ?? '' }),
      threads: () => Promise.all(nodes.map(async (node) => threadCpuMsIn(await node.inside(NODE_THREADS)))),
      profiles: async () => {
        await Promise.all(nodes.map((node) => node.stop()));
        const texts = await Promise.all(nodes.map((node) => node.onState('cat CPU.*.0.*.cpuprofile')));
        return texts.map((text) => text.replaceAll('file:///app/', DIST));
      },
    });
  } finally {
    await cluster.close();
  }
};

function profilingInto(directory: string): Readonly<Record<string, string>> {
  return { NODE_OPTIONS: `${imageSettings()['NODE_OPTIONS'] ?? ''} --cpu-prof --cpu-prof-dir=${directory}` };
}

function profileOf(directory: string, pid: number | undefined): string {
  // CPU.<date>.<time>.<process>.<thread>.<number>.cpuprofile; the main thread is 0
  const file = readdirSync(directory).find((name) => name.includes(`.${pid}.0.`));
  if (file === undefined) throw new Error(`process ${pid} left no profile`);
  return readFileSync(join(directory, file), 'utf8');
}
