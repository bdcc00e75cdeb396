/** A node, and the lab's client for it. */
import type { NodeClient } from './cluster/client.ts';
import type { LatticeNode } from './cluster/cluster.ts';
import type { Caller } from './requests/callers.ts';

export interface Member {
  readonly node: LatticeNode;
  readonly client: NodeClient;
}

/** Its client has another token than the lab's own, or none. */
export interface OtherCaller extends Member {
  readonly caller: Caller;
}
