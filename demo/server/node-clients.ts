/**
 * Holds one HTTP client for each node of a cluster. The demo's server uses these clients to read from the nodes and
 * write to them.
 */
import { HttpNodeClient } from '../../gate/cluster/client.ts';
import type { LatticeNode } from '../../gate/cluster/cluster.ts';
import type { RealCluster } from '../../gate/cluster/open.ts';
import { computeResponseTimeoutMs } from './load-limits.ts';

export class NodeClients {
  readonly #clientsByNodeName = new Map<string, HttpNodeClient>();

  /** @param timeoutMs How long a request waits for its response. The default grows with the size of the cluster. */
  constructor(cluster: RealCluster, timeoutMs = computeResponseTimeoutMs(cluster.nodes.length)) {
    for (const node of cluster.nodes) {
      // The client gets a function for the URL, because a node's URL may change while the demo runs.
      const client = new HttpNodeClient(() => node.url, cluster.apiToken, { timeoutMs });
      this.#clientsByNodeName.set(node.name, client);
    }
  }

  getClient(node: LatticeNode): HttpNodeClient {
    const client = this.#clientsByNodeName.get(node.name);
    if (client === undefined) throw new RangeError(`${node.name} is not in this cluster`);
    return client;
  }

  close(): void {
    for (const client of this.#clientsByNodeName.values()) client.close();
  }
}
