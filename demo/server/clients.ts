/** One HTTP client per node of a cluster, for everything in the demo that talks to it. */
import { LatticeClient } from '../../gate/cluster/client.ts';
import type { LatticeNode } from '../../gate/cluster/cluster.ts';
import type { RealCluster } from '../../gate/cluster/open.ts';
import { answerTimeoutMs } from './pace.ts';

export class Clients {
  readonly #clients: ReadonlyMap<string, LatticeClient>;

  /** @param timeoutMs how long a request waits for its answer */
  constructor(cluster: RealCluster, timeoutMs = answerTimeoutMs(cluster.nodes.length)) {
    this.#clients = new Map(
      cluster.nodes.map((node) => [
        node.name,
        new LatticeClient(() => node.url, cluster.apiToken, { timeoutMs }),
      ]),
    );
  }

  to(node: LatticeNode): LatticeClient {
    const client = this.#clients.get(node.name);
    if (client === undefined) throw new RangeError(`${node.name} is not in this cluster`);
    return client;
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
  }
}
