/** Reads the key file that all nodes of a cluster share. */
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import type { ContainerCluster } from './containers/cluster.ts';
import type { ProcessCluster } from './processes/cluster.ts';

export interface ClusterKeys {
  /** The key with which members open connections. */
  readonly used: Buffer;
  /** A second key that members accept while the key changes, or null. */
  readonly accepted: Buffer | null;
}

/** @throws Error if the file has no key, or if no container runs */
export async function readClusterKeys(cluster: ContainerCluster | ProcessCluster): Promise<ClusterKeys> {
  const text = await readKeyFile(cluster);
  const used = /^(?:use )?([0-9a-f]{64})/m.exec(text)?.[1];
  const accepted = /^accept ([0-9a-f]{64})/m.exec(text)?.[1];
  if (used === undefined) throw new Error('the key file of the cluster has no key');
  return {
    used: Buffer.from(used, 'hex'),
    accepted: accepted === undefined ? null : Buffer.from(accepted, 'hex'),
  };
}

async function readKeyFile(cluster: ContainerCluster | ProcessCluster): Promise<string> {
  if (cluster.backend === 'processes') return readFile(path.join(cluster.directory, 'cluster.key'), 'utf8');

  const node = cluster.nodes.find(({ state }) => state === 'running');
  if (node === undefined) throw new Error('no node runs, so the lab cannot read the key file');
  return node.runInside('cat "$AETHEL_CLUSTER_KEY_FILE"');
}
