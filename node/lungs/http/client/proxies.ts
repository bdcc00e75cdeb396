/**
 * Creates the pool of sockets through which the HTTP transport reaches one other member of the cluster. The sockets go
 * through the proxy for the scheme of the member's URL (HTTP_PROXY or HTTPS_PROXY), unless the host is a loopback
 * address or is listed in NO_PROXY. An http:// request is sent to the proxy with an absolute URL, and an https://
 * request goes through a tunnel (see tunnel-agent.ts).
 *
 * The transport sends its requests with axios, but does not use the proxy support of axios, which keeps its tunnels in
 * an inaccessible pool. Here, each URL has its own agent, so destroying that agent also closes the proxied sockets to
 * the member.
 *
 * The package `proxy-from-env` is not used for NO_PROXY either, because it reads only `process.env`, and supports
 * neither address ranges nor CIDR blocks.
 */
import { Agent as HttpAgent } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import { BlockList, isIP } from 'node:net';
import { TunnelAgent } from './tunnel-agent.ts';

/** The proxy settings of the node, which config/proxies.ts has already validated. */
export interface Proxies {
  /** The URL of the proxy for members with an http:// URL, or null to connect directly. */
  readonly http: string | null;
  /** The URL of the proxy for members with an https:// URL, or null to connect directly. */
  readonly https: string | null;
  /**
   * The entries of NO_PROXY. An entry is a host, `host:port`, `.domain`, `*.domain`, an IP address, a range of
   * addresses (`first-last`), a CIDR block, or `*` for all hosts.
   */
  readonly exempt: readonly string[];
}

/** The keep-alive sockets to one URL. */
export interface SocketPool {
  readonly agent: HttpAgent;
  readonly isProxied: boolean;
}

/** This is enough for a long poll and several other requests at the same time. Further requests wait for a socket. */
const MAX_SOCKETS_PER_URL = 8;

/** Matches `[address]` and `[address]:port`, and captures the address and the port. */
const BRACKETED_ADDRESS_PATTERN = /^\[(.*)\](?::(\d+))?$/;

/** Matches `address`, `address/prefixLength` and `address-lastAddress`, and captures those three parts. */
const ADDRESS_RANGE_PATTERN = /^([^/-]+)(?:\/(\d{1,3})|-(.+))?$/;

/**
 * Creates a pool of sockets. The caller must destroy the pool's agent when the pool is no longer needed.
 *
 * @param url A valid http:// or https:// URL.
 */
export function createSocketPool(url: string, proxies: Proxies): SocketPool {
  const parsedUrl = new URL(url);
  const isTls = parsedUrl.protocol === 'https:';
  const hostWithoutBrackets = parsedUrl.hostname.replace(/^\[|\]$/g, '');
  const defaultPort = isTls ? '443' : '80';
  const port = parsedUrl.port === '' ? defaultPort : parsedUrl.port;

  const proxyUrl = isTls ? proxies.https : proxies.http;
  const agentOptions = {
    keepAlive: true,
    maxSockets: MAX_SOCKETS_PER_URL,
    maxFreeSockets: MAX_SOCKETS_PER_URL,
  };
  if (proxyUrl === null || shouldBypassProxy(hostWithoutBrackets, port, proxies)) {
    const directAgent = isTls ? new HttpsAgent(agentOptions) : new HttpAgent(agentOptions);
    return { agent: directAgent, isProxied: false };
  }

  const proxyAgent = isTls
    ? new TunnelAgent(proxyUrl, { ...agentOptions, noDelay: true })
    : new HttpAgent({ ...agentOptions, proxyEnv: { HTTP_PROXY: proxyUrl } });
  return { agent: proxyAgent, isProxied: true };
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

  const isIpAddress = isIP(host) !== 0;
  if (isIpAddress && matchesAddressEntry(entry, host, port)) return true;

  // `*.example.com` matches only the subdomains, whereas `.example.com` also matches example.com itself.
  if (entry.startsWith('*.')) return host.endsWith(entry.slice(1));
  if (entry.startsWith('.')) return `.${host}`.endsWith(entry);
  return entry === host;
}

/** Returns whether an entry of NO_PROXY covers an IP address. An entry in brackets may be limited to one port. */
function matchesAddressEntry(entry: string, address: string, port: string): boolean {
  const bracketMatch = BRACKETED_ADDRESS_PATTERN.exec(entry);
  const addressRange = bracketMatch?.[1] ?? entry;
  const requiredPort = bracketMatch?.[2];
  if (requiredPort !== undefined && requiredPort !== port) return false;

  return parseAddressRange(addressRange).check(address, getIpFamily(address));
}

/**
 * Parses an IP address, a range of addresses or a CIDR block. The resulting `BlockList` serves only as a set of
 * addresses. The set is empty for any other text.
 */
function parseAddressRange(text: string): BlockList {
  const match = ADDRESS_RANGE_PATTERN.exec(text);
  const firstAddress = match?.[1] ?? '';
  const prefixLength = match?.[2];
  const lastAddress = match?.[3] ?? firstAddress;

  const addresses = new BlockList();
  try {
    if (prefixLength === undefined) addresses.addRange(firstAddress, lastAddress, getIpFamily(firstAddress));
    else addresses.addSubnet(firstAddress, Number(prefixLength), getIpFamily(firstAddress));
  } catch {
    // The text is a host name, a reversed range, or a block whose prefix is too long. The set stays empty.
  }
  return addresses;
}

function getIpFamily(address: string): 'ipv4' | 'ipv6' {
  return isIP(address) === 6 ? 'ipv6' : 'ipv4';
}
