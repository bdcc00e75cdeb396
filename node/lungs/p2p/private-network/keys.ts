/**
 * Derives the pre-shared key of the private network from the cluster's key. The private network is an outer cipher
 * below Noise: a peer without the cluster's key sees only noise and cannot finish a handshake.
 *
 * @see https://github.com/libp2p/specs/blob/master/pnet/Private-Networks-PSK-V1.md
 */
import { hkdfSync } from 'node:crypto';

const CLUSTER_KEY_BYTES_MIN = 32;
const PSK_BYTES = 32;

/** HKDF-SHA256 without a salt. The network's key reveals nothing about other keys derived from the same secret. */
const PSK_INFO = 'aethel/pnet/v1';

/** @returns the private network's key */
export function networkKeyOf(clusterKey: Uint8Array): Uint8Array {
  if (clusterKey.length < CLUSTER_KEY_BYTES_MIN) {
    throw new RangeError(
      `cluster key of ${clusterKey.length} bytes, at least ${CLUSTER_KEY_BYTES_MIN} are needed`,
    );
  }
  return new Uint8Array(hkdfSync('sha256', clusterKey, new Uint8Array(0), PSK_INFO, PSK_BYTES));
}
