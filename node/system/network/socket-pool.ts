/**
 * Creates the pools of sockets for all HTTP requests that the node and its commands send. The sockets go through the
 * proxy for the scheme of the URL (HTTP_PROXY or HTTPS_PROXY), unless the host is a loopback address or is listed in
 * NO_PROXY. An http:// request is sent to the proxy with an absolute URL, and an https:// request goes through a
 * tunnel.
 *
 * This is the main file of the folder. tunnel-agent.ts opens the tunnels, proxy-login.ts pauses after a refused login,
 * and host-resolver.ts copes with slow name servers. proxy-fetch.ts offers the same behaviour as a `fetch` function.
 *
 * The proxy support of axios is not used, because it keeps its tunnels in an inaccessible pool. Here, each URL has its
 * own agent, so destroying that agent also closes the proxied sockets. The package `proxy-from-env` is not used either,
 * because it matches NO_PROXY differently from curl.
 */
import { Agent as HttpAgent, type AgentOptions } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import { BlockList, connect as connectTcp, isIP, type LookupFunction, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { TunnelAgent } from './tunnel-agent.ts';

/** Proxy settings that are already validated. */
export interface Proxies {
  /** The URL of the proxy for an http:// URL, or null to connect directly. */
  readonly http: string | null;
  /** The URL of the proxy for an https:// URL, or null to connect directly. */
  readonly https: string | null;
  /**
   * The entries of NO_PROXY. As in curl, an entry is a domain with its subdomains, an IP address, a CIDR block, or `*`
   * for all hosts. Unlike in curl, it may also be `host:port`, `*.domain`, or a range of addresses (`first-last`).
   */
  readonly exempt: readonly string[];
}

export const NO_PROXIES: Proxies = { http: null, https: null, exempt: [] };

/** The keep-alive sockets to one URL. */
export interface SocketPool {
  readonly agent: HttpAgent;
  /** The URL of the proxy without its credentials, or null if the sockets go directly to the target. */
  readonly proxyOrigin: string | null;
  /** The host to which the sockets connect, which is the proxy if there is one. An IPv6 address has no brackets. */
  readonly firstHop: string;
}

/** This is enough for all the long polls and exchanges with one member. Further requests wait for a socket. */
const MAX_SOCKETS_PER_URL = 16;

/** Matches `[address]` and `[address]:port`, and captures the address and the port. */
const BRACKETED_ADDRESS_PATTERN = /^\[(.*)\](?::(\d+))?$/;

/** Matches `address`, `address/prefixLength` and `address-lastAddress`, and captures those three parts. */
const ADDRESS_RANGE_PATTERN = /^([^/-]+)(?:\/(\d{1,3})|-(.+))?$/;

/**
 * Creates a pool of sockets. The caller must destroy the pool's agent when the pool is no longer needed.
 *
 * @param url A valid http:// or https:// URL.
 * @param lookup Resolves host names. The default is the system's resolver.
 */
export function createSocketPool(url: string, proxies: Proxies, lookup?: LookupFunction): SocketPool {
  const target = new URL(url);
  const isTls = target.protocol === 'https:';
  const agentOptions = {
    keepAlive: true,
    maxSockets: MAX_SOCKETS_PER_URL,
    maxFreeSockets: MAX_SOCKETS_PER_URL,
    lookup,
  };

  const proxyUrl = isTls ? proxies.https : proxies.http;
  if (proxyUrl === null || shouldBypassProxy(getHost(target), String(getPort(target)), proxies)) {
    const directAgent = isTls ? new HttpsAgent(agentOptions) : new HttpAgent(agentOptions);
    return { agent: directAgent, proxyOrigin: null, firstHop: getHost(target) };
  }

  const proxy = new URL(proxyUrl);
  const proxyAgent = isTls
    ? new TunnelAgent(proxyUrl, { ...agentOptions, noDelay: true })
    : new PlainProxyAgent(proxy, agentOptions);
  return { agent: proxyAgent, proxyOrigin: proxy.origin, firstHop: getHost(proxy) };
}

/** Sends http:// requests to a proxy. Node.js rewrites the requests, but would ignore the option `lookup`. */
class PlainProxyAgent extends HttpAgent {
  readonly #proxy: URL;
  readonly #lookup: LookupFunction | undefined;

  constructor(proxy: URL, options: AgentOptions) {
    super({ ...options, proxyEnv: { HTTP_PROXY: proxy.href } });
    this.#proxy = proxy;
    this.#lookup = options.lookup;
  }

  override createConnection(): Socket {
    const host = getHost(this.#proxy);
    const options = { host, port: getPort(this.#proxy), lookup: this.#lookup, noDelay: true };
    if (this.#proxy.protocol === 'http:') return connectTcp(options);
    return connectTls(isIP(host) === 0 ? { ...options, servername: host } : options);
  }
}

/** Returns the host of a URL, without the brackets of an IPv6 address. */
export function getHost(url: URL): string {
  return url.hostname.replace(/^\[|\]$/g, '');
}

export function getPort(url: URL): number {
  const defaultPort = url.protocol === 'https:' ? 443 : 80;
  return url.port === '' ? defaultPort : Number(url.port);
}

/**
 * Returns whether the host always refers to the local machine.
 *
 * @param host A host name, or an IP address without brackets.
 */
export function isLoopbackHost(host: string): boolean {
  const isLoopbackName = host === 'localhost' || host.endsWith('.localhost');
  return isLoopbackName || host === '::1' || /^127\.[\d.]+$/.test(host);
}

function shouldBypassProxy(host: string, port: string, proxies: Proxies): boolean {
  if (isLoopbackHost(host)) return true;
  return proxies.exempt.some((entry) => matchesNoProxyEntry(entry.toLowerCase(), host, port));
}

/**
 * Returns whether an entry of NO_PROXY applies to a host and port.
 *
 * @param entry The entry, in lower case.
 * @param host A host name, or an IP address without brackets.
 */
function matchesNoProxyEntry(entry: string, host: string, port: string): boolean {
  if (entry === '*' || entry === `${host}:${port}`) return true;

  if (isIP(host) !== 0) return matchesAddressEntry(entry, host, port);

  // A final dot makes no difference. `*.example.com` matches only the subdomains, whereas `example.com` and
  // `.example.com` also match example.com itself.
  const name = host.replace(/\.$/, '');
  const domain = entry.replace(/\.$/, '');
  if (domain.startsWith('*.')) return name.endsWith(domain.slice(1));
  return `.${name}`.endsWith(domain.startsWith('.') ? domain : `.${domain}`);
}

/** Returns whether an entry of NO_PROXY covers an IP address. An entry in brackets may be limited to one port. */
function matchesAddressEntry(entry: string, address: string, port: string): boolean {
  const bracketMatch = BRACKETED_ADDRESS_PATTERN.exec(entry);
  const addressRange = bracketMatch?.[1] ?? entry;
  const requiredPort = bracketMatch?.[2];
  if (requiredPort !== undefined && requiredPort !== port) return false;

  const family = getIpFamily(address);
  return parseAddressRange(addressRange, family).check(address, family);
}

/**
 * Parses an IP address, a range of addresses or a CIDR block. The resulting `BlockList` serves only as a set of
 * addresses. The set is empty for any other text, and for addresses of the other family.
 */
function parseAddressRange(text: string, family: 'ipv4' | 'ipv6'): BlockList {
  const match = ADDRESS_RANGE_PATTERN.exec(text);
  const firstAddress = match?.[1] ?? '';
  const prefixLength = match?.[2];
  const lastAddress = match?.[3] ?? firstAddress;

  const addresses = new BlockList();
  try {
    if (prefixLength === undefined) addresses.addRange(firstAddress, lastAddress, family);
    else addresses.addSubnet(firstAddress, Number(prefixLength), family);
  } catch {
    // The text is a host name, of the other family, a reversed range, or a block whose prefix is too long.
  }
  return addresses;
}

function getIpFamily(address: string): 'ipv4' | 'ipv6' {
  return isIP(address) === 6 ? 'ipv6' : 'ipv4';
}
