/**
 * Reads HTTP_PROXY, HTTPS_PROXY and NO_PROXY, which set the proxies through which a node reaches its peers over HTTP.
 *
 * A container engine or a shell often sets these variables for all programs. So a mistake in them keeps a node from
 * starting only if that node would use the proxy. For any other node, the mistake is a warning.
 */
import { domainToASCII } from 'node:url';
import { isIP } from 'node:net';
import { formatInvalidItems, type ProblemReporter, type Env } from './values.ts';

export interface Proxies {
  /** The URL of the proxy for `http://` peers, with its scheme, or null if there is none. */
  readonly http: string | null;
  /** The URL of the proxy for `https://` peers, with its scheme, or null if there is none. */
  readonly https: string | null;
  /** The hosts that are reached without a proxy. */
  readonly exempt: readonly string[];
}

/** The settings that determine which peers the node contacts over HTTP. */
export interface HttpPeerSettings {
  /** The base URLs of the configured peers. */
  readonly latticeNodes: readonly string[];
  /** True if the node also finds peers through DNS. It contacts those with `http://`. */
  readonly isDiscovering: boolean;
}

/** As in other programs, the same names in lower case work too, and take precedence. */
export const PROXY_VARIABLES = ['HTTP_PROXY', 'HTTPS_PROXY', 'NO_PROXY'] as const;

const MAX_NO_PROXY_ENTRIES = 256;
const VISIBLE_ASCII_PATTERN = /^[\x21-\x7e]+$/;
/** Matches the characters of host names, wildcards, IP addresses, ports and address ranges. */
const NO_PROXY_ENTRY_PATTERN = /^[\w.:*/[\]-]{1,300}$/;

/**
 * Returns a copy of the environment in which each proxy variable in lower case is also set under its upper-case name.
 */
export function normalizeProxyVariables(env: Env): Env {
  const normalizedEnv = { ...env };
  for (const name of PROXY_VARIABLES) {
    const value = env[name.toLowerCase()] ?? env[name];
    if (value !== undefined) normalizedEnv[name] = value;
  }
  return normalizedEnv;
}

/** Parses the proxy variables. The messages leave out the URL of a proxy, because it may contain a password. */
export function readProxies(
  env: Env,
  peers: HttpPeerSettings,
  reportProblem: ProblemReporter,
  reportWarning: ProblemReporter,
): Proxies {
  const peerUrls = peers.latticeNodes.map((url) => new URL(url));
  const remoteUrls = peerUrls.filter((url) => !isLoopback(url.hostname));
  const hasHttpPeers = peers.isDiscovering || remoteUrls.some((url) => url.protocol === 'http:');
  const hasHttpsPeers = remoteUrls.some((url) => url.protocol === 'https:');

  const readProxyUrl = (name: 'HTTP_PROXY' | 'HTTPS_PROXY', isUsed: boolean): string | null => {
    const value = env[name];
    if (value === undefined) return null;

    const url = parseProxyUrl(value.trim());
    if (url !== null) return url;

    const message = 'must be the URL of a proxy, http:// or https://, without a path, with % written as %25';
    if (isUsed) reportProblem(name, message);
    else reportWarning(name, message + '; the value is ignored, because no peer needs this proxy');
    return null;
  };
  const http = readProxyUrl('HTTP_PROXY', hasHttpPeers);
  const https = readProxyUrl('HTTPS_PROXY', hasHttpsPeers);

  const usesHttpProxy = hasHttpPeers && env['HTTP_PROXY'] !== undefined;
  const usesHttpsProxy = hasHttpsPeers && env['HTTPS_PROXY'] !== undefined;
  const reportNoProxyMistake = usesHttpProxy || usesHttpsProxy ? reportProblem : reportWarning;
  return { http, https, exempt: parseNoProxyList(env['NO_PROXY'] ?? '', reportNoProxyMistake) };
}

/** Returns the distinct valid entries of NO_PROXY, and reports the invalid entries. */
function parseNoProxyList(value: string, reportMistake: ProblemReporter): readonly string[] {
  const entries = value.split(/[\s,]+/).filter((entry) => entry !== '');
  if (entries.length > MAX_NO_PROXY_ENTRIES)
    reportMistake(
      'NO_PROXY',
      `has ${entries.length} entries, but at most ${MAX_NO_PROXY_ENTRIES} are allowed`,
    );

  const validEntries = new Set<string>();
  const invalidEntries: string[] = [];
  for (const entry of entries.slice(0, MAX_NO_PROXY_ENTRIES)) {
    const parsedEntry = parseNoProxyEntry(entry);
    if (parsedEntry === null) invalidEntries.push(entry);
    else validEntries.add(parsedEntry);
  }

  if (invalidEntries.length > 0) {
    const examples = formatInvalidItems(invalidEntries, value);
    reportMistake(
      'NO_PROXY',
      `must be hosts, .domains, addresses, CIDR blocks or *, separated by commas or spaces (not ${examples})`,
    );
  }
  return [...validEntries];
}

/** Returns the entry in ASCII, or null if it is invalid. */
function parseNoProxyEntry(entry: string): string | null {
  const asciiEntry = VISIBLE_ASCII_PATTERN.test(entry) ? entry : toAsciiDomain(entry);
  return NO_PROXY_ENTRY_PATTERN.test(asciiEntry) ? asciiEntry : null;
}

/** Converts an international domain name to Punycode, and keeps a leading `.` or `*.`. */
function toAsciiDomain(entry: string): string {
  const [, wildcardPrefix = '', domain = ''] = /^(\*?\.)?(.*)$/s.exec(entry) ?? [];
  return wildcardPrefix + domainToASCII(domain);
}

/** Returns the URL of a proxy, or null if it is invalid. A proxy without a scheme uses plain HTTP, as in curl. */
function parseProxyUrl(value: string): string | null {
  const url = URL.parse(value.includes('://') ? value : `http://${value}`);
  if (url === null || !/^https?:$/.test(url.protocol) || url.hostname === '') return null;

  const endsAfterHost = url.pathname === '/' && url.search === '' && url.hash === '';
  // Node's HTTP agents throw if they cannot decode the credentials.
  const hasUsableCredentials = canPercentDecode(`${url.username}:${url.password}`);
  return endsAfterHost && hasUsableCredentials ? url.href : null;
}

function canPercentDecode(text: string): boolean {
  try {
    decodeURIComponent(text);
    return true;
  } catch {
    return false;
  }
}

/**
 * Returns whether a host is this machine. Such peers are reached without a proxy (see lungs/http/client/proxies.ts).
 */
function isLoopback(hostname: string): boolean {
  // A URL has brackets around an IPv6 address.
  const host = hostname.replace(/^\[|\]$/g, '');
  const isIpAddress = isIP(host) !== 0;
  if (isIpAddress) return host.startsWith('127.') || host === '::1';
  return host === 'localhost' || host.endsWith('.localhost');
}
