/**
 * Keeps two clusters apart even if they share a cluster key, for example through a copied `.env` file. The P2P and HTTP
 * transports do not use the cluster key directly. They use a *scoped key*, which also depends on the gossip topic and
 * the cluster name:
 *
 *   scoped key = HKDF-SHA256(cluster key, info "aethel/cluster-scope/v1\n<topic>\n<name>"), 32 bytes
 *
 * With the default topic and no name, the scoped key is the cluster key itself.
 */
import { hkdfSync } from 'node:crypto';
import type { ClusterKeys } from '../ports.ts';

export const DEFAULT_TOPIC = 'aethel/lattice/v1';

const SCOPED_KEY_BYTES = 32;

/** The settings that distinguish clusters with the same key. */
export interface ClusterScope {
  readonly topic: string;
  /** The name of the cluster, or null if it has none. */
  readonly name: string | null;
}

/** Derives the scoped form of the cluster key, and of the second key that is accepted during a key rotation. */
export function deriveScopedKeys(config: {
  readonly clusterKey: Uint8Array;
  readonly acceptedKey: Uint8Array | null;
  readonly clusterName: string | null;
  readonly p2p: { readonly topic: string };
}): ClusterKeys {
  const scope: ClusterScope = { topic: config.p2p.topic, name: config.clusterName };
  return {
    own: deriveScopedKey(config.clusterKey, scope),
    accepted: config.acceptedKey === null ? null : deriveScopedKey(config.acceptedKey, scope),
  };
}

export function deriveScopedKey(clusterKey: Uint8Array, { topic, name }: ClusterScope): Uint8Array {
  if (topic === DEFAULT_TOPIC && name === null) return clusterKey;

  // Neither the topic nor the name can contain a line break, so different scopes never produce the same text.
  const info = `aethel/cluster-scope/v1\n${topic}\n${name ?? ''}`;
  const emptySalt = new Uint8Array(0);
  return new Uint8Array(hkdfSync('sha256', clusterKey, emptySalt, info, SCOPED_KEY_BYTES));
}
