/**
 * Reads multiaddrs, and selects those worth dialling from what a peer announces. A peer that listens on 0.0.0.0
 * announces all its interfaces, including loopback. Dialled from here, its loopback address would reach this node.
 */
import { isNodeId, type NodeId } from '../../../protocol/ids.ts';

const ENDPOINT =
  /^(\/(?:ip4|ip6|dns|dns4|dns6)\/[^/\s]{1,253}\/tcp\/\d{1,5})(?:\/p2p\/([A-Za-z0-9]{40,60}))?$/;

/** @returns the endpoint and the id of a multiaddr that can be dialled; null for any other text */
export function parseAddress(
  text: string,
): { readonly endpoint: string; readonly peer: NodeId | null } | null {
  const match = ENDPOINT.exec(text);
  const endpoint = match?.[1];
  if (endpoint === undefined) return null;
  const port = Number(endpoint.slice(endpoint.lastIndexOf('/') + 1));
  if (port < 1 || port > 65_535) return null;
  const id = match?.[2];
  if (id === undefined) return { endpoint, peer: null };
  return isNodeId(id) ? { endpoint, peer: id } : null;
}

/**
 * @param told multiaddrs on which the peer says it listens
 * @param seenAt multiaddr from which it connects. Its host comes first in the result. Loopback addresses are accepted
 *   only from a peer that connects over loopback
 * @returns at most `max` endpoints, best first
 */
export function dialableEndpoints(
  told: readonly { toString(): string }[],
  seenAt: string,
  max: number,
): readonly string[] {
  const host = hostOf(seenAt);
  return told
    .map((address) => parseAddress(printed(address)))
    .filter((parsed) => parsed !== null)
    .map((parsed) => parsed.endpoint)
    .filter((endpoint) => !isUnspecified(endpoint) && isLoopback(endpoint) === isLoopback(seenAt))
    .sort((a, b) => Number(hostOf(b) === host) - Number(hostOf(a) === host))
    .slice(0, max);
}

/** The address or name in a multiaddr. */
export function hostOf(multiaddr: string): string {
  return multiaddr.split('/')[2] ?? multiaddr;
}

/** @param address a multiaddr, a base URL, or a host */
export function isLoopback(address: string): boolean {
  const host = hostOf(address);
  return /^(?:127\.|localhost(?:$|:)|::1$|\[::1\])/.test(host);
}

function isUnspecified(multiaddr: string): boolean {
  const host = hostOf(multiaddr);
  return host === '0.0.0.0' || host === '::';
}

/** A member can send an address that parses but throws when it is printed. */
function printed(address: { toString(): string }): string {
  try {
    return address.toString();
  } catch {
    return '';
  }
}
