/**
 * Reads HTTP_PROXY, HTTPS_PROXY and NO_PROXY, which set the proxies through which a node reaches its peers over HTTP.
 *
 * A container engine or a shell often sets these variables for all programs. So a mistake in them keeps a node from
 * starting only if that node would use the proxy. For any other node, the mistake is a warning. An invalid entry of
 * NO_PROXY is always only a warning, because curl ignores it, and other programs may understand it.
 */
import { parseNoProxyEntry, parseProxyUrl, splitNoProxyList } from '../system/network/proxy-variables.ts';
import { getHost, isLoopbackHost, type Proxies } from '../system/network/socket-pool.ts';
import { formatInvalidItems, type ProblemReporter } from './values.ts';
import type { Env } from '../system/env.ts';

/** The settings that determine which peers the node contacts over HTTP. */
export interface HttpPeerSettings {
  /** The base URLs of the configured peers. */
  readonly latticeNodes: readonly string[];
  /** True if the node also finds peers through DNS. It contacts those with `http://`. */
  readonly isDiscovering: boolean;
}

const MAX_NO_PROXY_ENTRIES = 256;

/** Parses the proxy variables. The messages leave out the URL of a proxy, because it may contain a password. */
export function readProxies(
  env: Env,
  peers: HttpPeerSettings,
  reportProblem: ProblemReporter,
  reportWarning: ProblemReporter,
): Proxies {
  const peerUrls = peers.latticeNodes.map((url) => new URL(url));
  // Peers on this machine are reached without a proxy.
  const remoteUrls = peerUrls.filter((url) => !isLoopbackHost(getHost(url)));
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
  return {
    http,
    https,
    exempt: parseNoProxyList(env['NO_PROXY'] ?? '', reportNoProxyMistake, reportWarning),
  };
}

/** Returns the distinct valid entries of NO_PROXY, and warns of the invalid entries. */
function parseNoProxyList(
  value: string,
  reportMistake: ProblemReporter,
  reportWarning: ProblemReporter,
): readonly string[] {
  const entries = splitNoProxyList(value);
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
    reportWarning(
      'NO_PROXY',
      `must be hosts, .domains, addresses, CIDR blocks or *, separated by commas or spaces (not ${examples}); ` +
        'such entries are ignored',
    );
  }
  return [...validEntries];
}
