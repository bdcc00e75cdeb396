/** Five nodes of the lab, with a watch on each and a probe that writes to them. */
import { openCluster, type RealCluster } from '../../gate/cluster/open.ts';
import type { OpenOptions } from '../../gate/cluster/open.ts';
import type { Backend } from '../../chaos/core/cluster.ts';
import { newRunId } from '../nodes.ts';
import { isSteady, Watches } from './watch.ts';
import { WriteProbe } from './write-probe.ts';

const NODES = 5;
const WRITE_EVERY_MS = 50;
const START_LIMIT_MS = 60_000;

export interface ObservedCluster {
  readonly cluster: RealCluster;
  readonly watches: Watches;
  readonly probe: WriteProbe;
}

/** Starts the cluster, runs `work` once P2P links all nodes, and removes the cluster. */
export async function withObservedCluster<T>(
  backend: Backend,
  options: Omit<OpenOptions, 'nodes' | 'runId'> & { readonly signal: AbortSignal },
  work: (observed: ObservedCluster) => Promise<T>,
): Promise<T> {
  const cluster = await openCluster(backend, { ...options, nodes: NODES, runId: newRunId('failover') });
  const done = new AbortController();
  const watches = new Watches(cluster.nodes, AbortSignal.any([options.signal, done.signal]));
  const listening = watches.listen();
  const probe = new WriteProbe(cluster.nodes, watches, {
    everyMs: WRITE_EVERY_MS,
    apiToken: cluster.apiToken,
  });
  try {
    if (!(await watches.until(() => isSteady(watches.all), START_LIMIT_MS)))
      throw new Error(`P2P between all nodes did not come up within ${START_LIMIT_MS} ms`);
    return await work({ cluster, watches, probe });
  } finally {
    probe.close();
    done.abort();
    const { leftovers } = await cluster.close();
    await listening;
    for (const leftover of leftovers) console.error(`left behind: ${leftover}`);
  }
}
