/**
 * Decides which of two nodes dials first when both are overloaded. If both dialled at once, they would pay for two
 * handshakes and keep only one connection.
 *
 * Both nodes compute the same hash from their two addresses, and the hash decides. Every node thus dials about half of
 * the other nodes and waits for the rest.
 *
 * Behind address translation or a DNS name, the two nodes may see different addresses and disagree. Then either both
 * dial at once, as they would without this rule, or both wait for a short time before they dial.
 */
import { isLoopback } from './multiaddrs.ts';

const FNV_OFFSET_BASIS = 0x811c_9dc5;
const FNV_PRIME = 0x0100_0193;
const MURMUR3_MULTIPLIER = 0x85eb_ca6b;

/**
 * Returns whether this node should wait for the node at `remoteEndpoint` to dial first.
 *
 * @param ownEndpoints the addresses on which this node listens
 */
export function shouldDialSecond(ownEndpoints: readonly string[], remoteEndpoint: string): boolean {
  // Find the address under which the remote node knows this node. A node on loopback uses our loopback address, and any
  // other node uses a non-loopback address.
  const isRemoteLoopback = isLoopback(remoteEndpoint);
  const candidates = ownEndpoints.filter((endpoint) => isLoopback(endpoint) === isRemoteLoopback);

  // Unless there is exactly one such address, this node does not wait.
  const [ownEndpoint] = candidates;
  if (ownEndpoint === undefined || candidates.length > 1) return false;
  if (ownEndpoint === remoteEndpoint) return false;

  // The addresses are sorted, so that both nodes compute the same hash.
  const isOwnSmaller = ownEndpoint < remoteEndpoint;
  const smaller = isOwnSmaller ? ownEndpoint : remoteEndpoint;
  const larger = isOwnSmaller ? remoteEndpoint : ownEndpoint;
  const shouldSmallerDialFirst = computeHash(`${smaller} ${larger}`) % 2 === 0;
  return shouldSmallerDialFirst ? !isOwnSmaller : isOwnSmaller;
}

/** Computes FNV-1a, followed by a mixing step from MurmurHash3 that spreads the last characters over all bits. */
function computeHash(text: string): number {
  let hash = FNV_OFFSET_BASIS;
  for (let i = 0; i < text.length; i += 1) {
    hash = Math.imul(hash ^ text.charCodeAt(i), FNV_PRIME);
  }

  hash = Math.imul(hash ^ (hash >>> 16), MURMUR3_MULTIPLIER);
  return (hash ^ (hash >>> 13)) >>> 0;
}
