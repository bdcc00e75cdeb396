/**
 * Parses multiaddrs, which are libp2p's addresses, such as `/ip4/10.0.0.1/tcp/4001/p2p/<peer id>`. In this project, a
 * multiaddr without the peer id at its end is called an endpoint.
 *
 * This file also selects the endpoints that are worth dialling from those that a peer announces. A peer that listens on
 * 0.0.0.0 announces all its interfaces, including loopback, and dialling that loopback address would reach this machine
 * instead of the peer's.
 */
import { isNodeId, type NodeId } from '../../../protocol/ids.ts';

/** Matches a TCP multiaddr. The first group is the endpoint, and the optional second group is the peer id. */
const MULTIADDR_PATTERN =
  /^(\/(?:ip4|ip6|dns|dns4|dns6)\/[^/\s]{1,253}\/tcp\/\d{1,5})(?:\/p2p\/([A-Za-z0-9]{40,60}))?$/;

/** Matches 127.x.x.x, localhost and ::1. The host of a URL may have a port, and has brackets around an IPv6 address. */
const LOOPBACK_HOST_PATTERN = /^(?:127\.|localhost(?:$|:)|::1$|\[::1\])/;

const MAX_PORT = 65_535;

/**
 * Splits a multiaddr into its endpoint and its peer id. `peer` is null if the multiaddr has no peer id.
 *
 * @returns null if the text is not a multiaddr that can be dialled
 */
export function parseAddress(
  text: string,
): { readonly endpoint: string; readonly peer: NodeId | null } | null {
  const match = MULTIADDR_PATTERN.exec(text);
  const endpoint = match?.[1];
  if (endpoint === undefined) return null;

  const port = Number(endpoint.slice(endpoint.lastIndexOf('/') + 1));
  if (port < 1 || port > MAX_PORT) return null;

  const peerId = match?.[2];
  if (peerId === undefined) return { endpoint, peer: null };
  return isNodeId(peerId) ? { endpoint, peer: peerId } : null;
}

/**
 * Selects the endpoints to dial from the addresses that a peer announces. If the peer connects over loopback, only its
 * loopback addresses are selected. Otherwise only its other addresses are selected.
 *
 * @param announcedAddresses the multiaddrs on which the peer claims to listen
 * @param remoteAddress the multiaddr from which the peer is connected
 * @returns at most `maxCount` endpoints, starting with those on the host from which the peer is connected
 */
export function selectDialableEndpoints(
  announcedAddresses: readonly { toString(): string }[],
  remoteAddress: string,
  maxCount: number,
): readonly string[] {
  const parsedAddresses = announcedAddresses.map((address) => parseAddress(formatOrEmpty(address)));
  const endpoints = parsedAddresses.filter((parsed) => parsed !== null).map((parsed) => parsed.endpoint);
  const reachableEndpoints = endpoints.filter(
    (endpoint) => !isUnspecified(endpoint) && isLoopback(endpoint) === isLoopback(remoteAddress),
  );

  const remoteHost = getMultiaddrHost(remoteAddress);
  const onRemoteHost = reachableEndpoints.filter((endpoint) => getMultiaddrHost(endpoint) === remoteHost);
  const onOtherHosts = reachableEndpoints.filter((endpoint) => getMultiaddrHost(endpoint) !== remoteHost);
  return [...onRemoteHost, ...onOtherHosts].slice(0, maxCount);
}

/** Returns the IP address or DNS name in a multiaddr. Text that has no such part is returned unchanged. */
export function getMultiaddrHost(multiaddr: string): string {
  // The host is the third part both in `/ip4/<host>/tcp/4001` and in a URL such as `http://<host>`.
  return multiaddr.split('/')[2] ?? multiaddr;
}

/**
 * Returns whether an address refers to the local machine.
 *
 * @param address a multiaddr, a base URL or a host
 */
export function isLoopback(address: string): boolean {
  return LOOPBACK_HOST_PATTERN.test(getMultiaddrHost(address));
}

/** Returns whether the host is the wildcard address, which means "all interfaces" and cannot be dialled. */
function isUnspecified(multiaddr: string): boolean {
  const host = getMultiaddrHost(multiaddr);
  return host === '0.0.0.0' || host === '::';
}

/**
 * Converts an address to text, or returns an empty string if the conversion throws. A peer can send an address that
 * libp2p parses but cannot format.
 */
function formatOrEmpty(address: { toString(): string }): string {
  try {
    return address.toString();
  } catch {
    return '';
  }
}
