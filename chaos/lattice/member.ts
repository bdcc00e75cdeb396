/** A node, and the lab's client for it. */
import type { NodeClient } from './cluster/client.ts';
import type { LatticeNode } from './cluster/cluster.ts';

export interface Member {
  readonly node: LatticeNode;
  readonly client: NodeClient;
}
