/**
 * Holds one HTTP client for each node of a cluster. The demo's server uses these clients to read from the nodes and
 * write to them.
 */
import { LatticeClient } from '../../gate/cluster/client.ts';
import type { LatticeNode } from '../../gate/cluster/cluster.ts';
import type { RealCluster } from '../../gate/cluster/open.ts';
import { answerTimeoutMs } from './pace.ts';

export class Clients {
  readonly #clientsByNodeName = new Map<string, LatticeClient>();

  /** @param timeoutMs How long a request waits for its response. The default grows with the size of the cluster. */
  constructor(cluster: RealCluster, timeoutMs = answerTimeoutMs(cluster.nodes.length)) {
    for (const node of cluster.nodes) {
      // The client gets a function for the URL, because a node's URL may change while the demo runs.
      const client = new LatticeClient(() => node.url, cluster.apiToken, { timeoutMs });
      this.#clientsByNodeName.set(node.name, client);
    }
  }

  to(node: LatticeNode): LatticeClient {
    const client = this.#clientsByNodeName.get(node.name);
    if (client === undefined) throw new RangeError(`${node.name} is not in this cluster`);
    return client;
  }

  close(): void {
    for (const client of this.#clientsByNodeName.values()) client.close();
  }
}
