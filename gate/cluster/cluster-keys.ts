/**
 * Reads the cluster key, the shared secret that nodes need to connect to each other, from the key file of a running
 * cluster. Faults and audits use the key to connect to a node as a member would.
 */
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import type { ContainerCluster } from './containers/cluster.ts';
import type { ProcessCluster } from './processes/cluster.ts';

export interface ClusterKeys {
  /** The key with which members open connections. */
  readonly currentKey: Buffer;
  /** A second key that members also accept during a key rotation, or null if there is none. */
  readonly additionalKey: Buffer | null;
}

/** The current key is on a line that has the prefix `use` or no prefix. Keys are 32 bytes in hexadecimal. */
const CURRENT_KEY_PATTERN = /^(?:use )?([0-9a-f]{64})/m;
/** The additional key is on a line with the prefix `accept`. */
const ACCEPTED_KEY_PATTERN = /^accept ([0-9a-f]{64})/m;

/**
 * Reads the keys that the cluster uses now.
 *
 * @throws Error if the file contains no key, or if the nodes are containers and none of them is running.
 */
export async function readClusterKeys(cluster: ContainerCluster | ProcessCluster): Promise<ClusterKeys> {
  const fileContent = await readKeyFile(cluster);
  const currentKeyHex = CURRENT_KEY_PATTERN.exec(fileContent)?.[1];
  const acceptedKeyHex = ACCEPTED_KEY_PATTERN.exec(fileContent)?.[1];
  if (currentKeyHex === undefined)
    throw new Error(
      "the cluster's key file (AETHEL_CLUSTER_KEY_FILE) contains no " +
        'current key. Check that the file is neither empty nor damaged',
    );

  return {
    currentKey: Buffer.from(currentKeyHex, 'hex'),
    additionalKey: acceptedKeyHex === undefined ? null : Buffer.from(acceptedKeyHex, 'hex'),
  };
}

async function readKeyFile(cluster: ContainerCluster | ProcessCluster): Promise<string> {
  if (cluster.backend === 'processes') return readFile(path.join(cluster.directory, 'cluster.key'), 'utf8');

  const runningNode = cluster.nodes.find(({ state }) => state === 'running');
  if (runningNode === undefined)
    throw new Error(
      "the lab reads the cluster's key file through a running " +
        'container, but no node is running. Start a node before this step',
    );
  return runningNode.runInside('cat "$AETHEL_CLUSTER_KEY_FILE"');
}
