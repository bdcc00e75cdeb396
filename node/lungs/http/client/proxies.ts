/**
 * The sockets that lead to one member. They go directly there, or through the proxy for the scheme of its URL
 * (HTTP_PROXY, HTTPS_PROXY), unless NO_PROXY or loopback exempts it. Requests with http:// go to the proxy as absolute
 * URLs. Requests with https:// go through a tunnel (tunnels.ts).
 *
 * Agents handle this, because they keep proxied sockets in the endpoint's own pool, where giving up on a member
 * closes them too. axios would keep its tunnels in an inaccessible pool.
 *
 * `proxy-from-env` does not decide the exemptions: it reads only `process.env`, and knows no ranges or CIDR blocks.
 */
import { Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import { BlockList, isIP } from 'node:net';
import { TunnelAgent } from './tunnels.ts';

/** The proxy settings, as config/proxies.ts has checked them. */
export interface Proxies {
  /** URLs of the proxies for members with http:// and with https://; null: no proxy */
  readonly http: string | null;
  readonly https: string | null;
  /** host, host:port, .domain, *.domain, address, address range (a-b), CIDR block, or * for all */
  readonly exempt: readonly string[];
}

/** The kept-alive sockets to one URL. */
export interface Pool {
  readonly agent: HttpAgent;
  readonly isProxied: boolean;
}

/** Enough for a held poll, a probe and a few exchanges at a time. Further calls wait for a socket. */
const SOCKETS_MAX = 8;

/** Makes a new pool; the caller destroys its agent. @param url a valid http:// or https:// URL */
export function poolFor(url: string, proxies: Proxies): Pool {
  const { protocol, hostname, port } = new URL(url);
  const isTls = protocol === 'https:';
  const proxy = isTls ? proxies.https : proxies.http;
  const options = { keepAlive: true, maxSockets: SOCKETS_MAX, maxFreeSockets: SOCKETS_MAX };
  const host = hostname.replace(/^\[|\]$/g, '');
  const isExempt = (entry: string): boolean =>
    exempts(entry.toLowerCase(), host, port || (isTls ? '443' : '80'));
  if (proxy === null || isLoopbackHost(host) || proxies.exempt.some(isExempt)) {
    return { agent: isTls ? new HttpsAgent(options) : new HttpAgent(options), isProxied: false };
  }
  const agent = isTls
    ? new TunnelAgent(proxy, { ...options, noDelay: true })
    : new HttpAgent({ ...options, proxyEnv: { HTTP_PROXY: proxy } });
  return { agent, isProxied: true };
}

/** @param host an address without brackets, or a name */
export function isLoopbackHost(host: string): boolean {
  return host === 'localhost' || host.endsWith('.localhost') || host === '::1' || /^127\.[\d.]+$/.test(host);
}

/**
 * @param entry of NO_PROXY, in lower case
 * @param host an address without brackets, or a name
 */
function exempts(entry: string, host: string, port: string): boolean {
  if (entry === '*' || entry === `${host}:${port}`) return true;
  if (isIP(host) !== 0) {
    const [, address = entry, onlyPort = port] = /^\[(.*)\](?::(\d+))?$/.exec(entry) ?? [];
    if (onlyPort === port && addressesIn(address).check(host, familyOf(host))) return true;
  }
  if (entry.startsWith('*.')) return host.endsWith(entry.slice(1));
  return entry.startsWith('.') ? `.${host}`.endsWith(entry) : entry === host;
}

/** @param entry an address, a range or a block; any other text has no addresses */
function addressesIn(entry: string): BlockList {
  const addresses = new BlockList();
  const [, first = '', bits, last = first] = /^([^/-]+)(?:\/(\d{1,3})|-(.+))?$/.exec(entry) ?? [];
  try {
    if (bits === undefined) addresses.addRange(first, last, familyOf(first));
    else addresses.addSubnet(first, Number(bits), familyOf(first));
  } catch {
    // It is a name, a reversed range or a block with too many bits.
  }
  return addresses;
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIP(address) === 6 ? 'ipv6' : 'ipv4';
}
