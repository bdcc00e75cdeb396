/**
 * Decides which Host headers the node accepts. The access checks for reads use this file to defend against DNS
 * rebinding.
 *
 * In that attack, a web page points its own domain at a node, and can then read from the node as if the node were the
 * page's own site. The browser sends the attacker's domain in the Host header. That domain is always a public name, so
 * three kinds of host are safe: IP addresses, names without a dot, and names that only private networks use.
 *
 * @see https://www.rfc-editor.org/rfc/rfc6761 for `.localhost`, and RFC 6762 for `.local`. ICANN reserved `.internal`
 *   in 2024.
 */
import { isIP } from 'node:net';

const PRIVATE_NAME_PATTERN = /(^|\.)(localhost|local|internal|cluster\.local|svc)$/;
/** Matches an address in 127.0.0.0/8, with or without the prefix that maps an IPv4 address into IPv6. */
const IPV4_LOOPBACK_PATTERN = /^(::ffff:)?127\.\d{1,3}\.\d{1,3}\.\d{1,3}$/i;

/**
 * Creates a function that returns whether a Host header is acceptable.
 *
 * @param hostNames The names of this node in lower case, which are accepted in addition to the safe hosts. The name `*`
 *   accepts every host.
 */
export function createHostCheck(hostNames: readonly string[]): (hostHeader: string) => boolean {
  const configuredNames = new Set(hostNames);
  return (hostHeader) => {
    const name = parseHostName(hostHeader);
    const isConfigured = configuredNames.has('*') || configuredNames.has(name);
    return isConfigured || isSafeHost(name);
  };
}

/** Returns whether the address is `::1` or lies in 127.0.0.0/8, which may be mapped into IPv6. */
export function isLoopbackAddress(address: string | undefined): boolean {
  if (address === undefined) return false;
  // The first comparison is only a shortcut for the most common case of the pattern.
  return address === '127.0.0.1' || address === '::1' || IPV4_LOOPBACK_PATTERN.test(address);
}

function isSafeHost(name: string): boolean {
  const isIpAddress = isIP(name) > 0;
  return isIpAddress || !name.includes('.') || PRIVATE_NAME_PATTERN.test(name);
}

/**
 * Returns the lower-case name in a Host header, without the port, brackets or a trailing dot. For example, `[::1]:8000`
 * becomes `::1`, and `Node.Example.:80` becomes `node.example`.
 */
function parseHostName(hostHeader: string): string {
  const addressInBrackets = /^\[([^\]]*)\](:\d*)?$/.exec(hostHeader)?.[1];
  const nameWithoutPort = addressInBrackets ?? hostHeader.replace(/:\d*$/, '');
  return nameWithoutPort.replace(/\.$/, '').toLowerCase();
}
