/**
 * Separates clusters that share a key, for instance through a copied `.env`, and perhaps even a URL. Each lung derives
 * its keys from a scoped key, which depends on the topic and the cluster name.
 *
 *   scoped key = HKDF-SHA256(cluster key, info "aethel/cluster-scope/v1\n<topic>\n<name>"), 32 bytes
 *
 * With the default topic and no name, the scoped key is the cluster key itself.
 */
import { hkdfSync } from 'node:crypto';
import type { ClusterKeys } from '../ports.ts';

export const DEFAULT_TOPIC = 'aethel/lattice/v1';

export interface Scope {
  readonly topic: string;
  readonly name: string | null;
}

/** @param config the settings that decide which nodes are members */
export function scopedKeysOf(config: {
  readonly clusterKey: Uint8Array;
  readonly acceptedKey: Uint8Array | null;
  readonly clusterName: string | null;
  readonly p2p: { readonly topic: string };
}): ClusterKeys {
  const { clusterKey, acceptedKey, clusterName: name, p2p } = config;
  const scope: Scope = { topic: p2p.topic, name };
  return {
    own: scopedKeyOf(clusterKey, scope),
    accepted: acceptedKey === null ? null : scopedKeyOf(acceptedKey, scope),
  };
}

export function scopedKeyOf(clusterKey: Uint8Array, { topic, name }: Scope): Uint8Array {
  if (topic === DEFAULT_TOPIC && name === null) return clusterKey;
  // neither can contain a line break
  const info = `aethel/cluster-scope/v1\n${topic}\n${name ?? ''}`;
  return new Uint8Array(hkdfSync('sha256', clusterKey, new Uint8Array(0), info, 32));
}
