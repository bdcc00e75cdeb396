/** A node, and the lab's client for it. */
import type { NodeClient } from '../cluster/client.ts';
import type { ClusterNode } from '../../core/cluster.ts';

export interface Member {
  readonly node: ClusterNode;
  readonly client: NodeClient;
}
