/**
 * Which Host headers are this node's own. A web page may point its domain at a node (DNS rebinding) and then read it
 * as if it were the page's own site. The browser sends that domain as the Host. Such a domain is a public name, so
 * these are safe: addresses, names without a dot, and names that only private networks use.
 *
 * @see https://www.rfc-editor.org/rfc/rfc6761 for localhost; RFC 6762 for local; ICANN reserved internal in 2024
 */
import { isIP } from 'node:net';

const PRIVATE = /(^|\.)(localhost|local|internal|cluster\.local|svc)$/;

/** @param names of this node, in lower case, in addition to the safe ones; `*` means every name */
export function hostCheck(names: readonly string[]): (host: string) => boolean {
  const own = new Set(names);
  return (host) => {
    const name = nameIn(host);
    return own.has('*') || own.has(name) || isIP(name) > 0 || !name.includes('.') || PRIVATE.test(name);
  };
}

/** `[::1]:8000` → `::1`, `Node.Example.:80` → `node.example` */
function nameIn(host: string): string {
  const bracketed = /^\[([^\]]*)\](:\d*)?$/.exec(host)?.[1];
  return (bracketed ?? host.replace(/:\d*$/, '')).replace(/\.$/, '').toLowerCase();
}

/** 127.0.0.0/8, ::1, and 127.0.0.0/8 mapped into IPv6. */
export function isLoopbackAddress(address: string | undefined): boolean {
  if (address === undefined) return false;
  return (
    address === '127.0.0.1' ||
    address === '::1' ||
    /^(::ffff:)?127\.\d{1,3}\.\d{1,3}\.\d{1,3}$/i.test(address)
  );
}
