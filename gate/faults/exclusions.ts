/** What faults have excluded from a cluster for good. The audit after every recovery tries all of it again. */
import type { StatusResponse } from '../../node/http/schemas.ts';
import type { SignedRecord } from '../../node/protocol/state/record.ts';
import type { Signer } from '../../node/protocol/state/signature.ts';
import type { LatticeCluster, LatticeNode } from '../cluster/cluster.ts';

export interface Exclusions {
  readonly removedKeys: Buffer[];
  readonly revokedMembers: RevokedMember[];
  /** Extra members that have joined and are down. The next revocation takes the first of them. */
  readonly awaitingRevocation: RevokedMember[];
}

/** A member that was down when the operator revoked it. It keeps its store, its identity and the cluster key. */
export interface RevokedMember {
  readonly node: LatticeNode;
  readonly identity: Signer;
  /** What the member wrote first after its revocation. The list is empty until the member runs again. */
  readonly records: SignedRecord[];
  /** The member's process has run and was ended for good. The lab goes on using the member's identity and records. */
  isRetired: boolean;
}

const EXCLUSIONS = new WeakMap<LatticeCluster, Exclusions>();

export function getExclusions(cluster: LatticeCluster): Exclusions {
  const exclusions = EXCLUSIONS.get(cluster) ?? {
    removedKeys: [],
    revokedMembers: [],
    awaitingRevocation: [],
  };
  EXCLUSIONS.set(cluster, exclusions);
  return exclusions;
}

/** Lists the ids of the other members that a node knows, whether they are present or absent. */
export function listKnownMembers({ peers, members }: StatusResponse): readonly string[] {
  const known = [...peers, ...(members?.absent ?? [])];
  return [...new Set(known.map(({ peer_id: id }) => id))];
}
