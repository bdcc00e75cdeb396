/**
 * Derives the pre-shared key (PSK) of libp2p's private network from the cluster key, which is the secret that all
 * members of the cluster share. The private network is an outer layer of encryption around libp2p's usual Noise
 * encryption. A peer without the cluster key sees only random bytes and cannot finish a handshake.
 *
 * @see https://github.com/libp2p/specs/blob/master/pnet/Private-Networks-PSK-V1.md
 */
import { hkdfSync } from 'node:crypto';

const MIN_CLUSTER_KEY_BYTES = 32;
const PSK_BYTES = 32;

/** The HKDF context string. It ensures that the PSK reveals nothing about other keys derived from the cluster key. */
const PSK_INFO = 'aethel/pnet/v1';

/**
 * Derives the private network's key with HKDF-SHA256, without a salt.
 *
 * @throws RangeError if the cluster key is shorter than 32 bytes
 */
export function deriveNetworkKey(clusterKey: Uint8Array): Uint8Array {
  if (clusterKey.length < MIN_CLUSTER_KEY_BYTES) {
    throw new RangeError(
      `cluster key of ${clusterKey.length} bytes, at least ${MIN_CLUSTER_KEY_BYTES} are needed`,
    );
  }

  const emptySalt = new Uint8Array(0);
  return new Uint8Array(hkdfSync('sha256', clusterKey, emptySalt, PSK_INFO, PSK_BYTES));
}
