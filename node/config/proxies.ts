/**
 * The proxies on the way to HTTP peers. An engine or a shell sets these variables for all programs. A mistake in them
 * is therefore a problem only for a node that would use the proxy, and a warning for any other.
 */
import { domainToASCII } from 'node:url';
import { isIP } from 'node:net';
import { shownItems, type Complain, type Env } from './values.ts';

export interface Proxies {
  /** URLs with their scheme, or null */
  readonly http: string | null;
  readonly https: string | null;
  /** hosts that are reached without a proxy */
  readonly exempt: readonly string[];
}

/** The names in lower case also work and take precedence, as in other programs. */
export const PROXY_VARIABLES = ['HTTP_PROXY', 'HTTPS_PROXY', 'NO_PROXY'] as const;

const EXEMPT_MAX = 256;

/** Renames the proxy variables to upper case. */
export function withProxies(env: Env): Env {
  const known = PROXY_VARIABLES.map((name): [string, string | undefined] => [
    name,
    env[name.toLowerCase()] ?? env[name],
  ]);
  return { ...env, ...Object.fromEntries(known.filter(([, value]) => value !== undefined)) };
}

export interface PeersToAsk {
  /** base URLs */
  readonly latticeNodes: readonly string[];
  /** peers are also found by DNS, and then asked by http:// */
  readonly isDiscovering: boolean;
}

/** The URL of a proxy may contain a password, so error messages leave it out. */
export function readProxies(given: Env, peers: PeersToAsk, complain: Complain, warn: Complain): Proxies {
  const { latticeNodes, isDiscovering } = peers;
  const distant = latticeNodes.map((url) => new URL(url)).filter(({ hostname }) => !isLoopback(hostname));
  const isHttpNeeded = isDiscovering || distant.some(({ protocol }) => protocol === 'http:');
  const isHttpsNeeded = distant.some(({ protocol }) => protocol === 'https:');
  const proxy = (name: 'HTTP_PROXY' | 'HTTPS_PROXY', isNeeded: boolean): string | null => {
    const value = given[name];
    if (value === undefined) return null;
    const url = proxyUrlOf(value.trim());
    if (url === null) {
      (isNeeded ? complain : warn)(
        name,
        'must be the URL of a proxy, http:// or https://, without a path, with % written as %25' +
          (isNeeded ? '' : '; no peer is asked through it'),
      );
    }
    return url;
  };
  const http = proxy('HTTP_PROXY', isHttpNeeded);
  const https = proxy('HTTPS_PROXY', isHttpsNeeded);
  const isExemptNeeded =
    (isHttpNeeded && given['HTTP_PROXY'] !== undefined) ||
    (isHttpsNeeded && given['HTTPS_PROXY'] !== undefined);
  return { http, https, exempt: exemptOf(given['NO_PROXY'], isExemptNeeded ? complain : warn) };
}

function exemptOf(value: string | undefined, complain: Complain): readonly string[] {
  const items = (value ?? '').split(/[\s,]+/).filter((item) => item !== '');
  const good = items.slice(0, EXEMPT_MAX).map(exempt);
  if (items.length > EXEMPT_MAX) complain('NO_PROXY', `has ${items.length} entries, at most ${EXEMPT_MAX}`);
  const bad = items.filter((_, at) => good[at] === null);
  if (bad.length > 0) {
    const shown = shownItems(bad, value ?? '');
    complain(
      'NO_PROXY',
      `must be hosts, .domains, addresses, CIDR blocks or *, separated by commas or blanks (not ${shown})`,
    );
  }
  return [...new Set(good.filter((item) => item !== null))];
}

function exempt(item: string): string | null {
  const ascii = /^[\x21-\x7e]+$/.test(item) ? item : asciiOf(item);
  return /^[\w.:*/[\]-]{1,300}$/.test(ascii) ? ascii : null;
}

/** An international name in its ASCII form. A leading dot or `*.` stays. */
function asciiOf(item: string): string {
  const [, lead = '', name = ''] = /^(\*?\.)?(.*)$/s.exec(item) ?? [];
  return lead + domainToASCII(name);
}

/** A proxy without a scheme uses plain HTTP, as in curl. */
function proxyUrlOf(value: string): string | null {
  const url = URL.parse(value.includes('://') ? value : `http://${value}`);
  if (url === null || !/^https?:$/.test(url.protocol) || url.hostname === '') return null;
  const isBare = url.pathname === '/' && url.search === '' && url.hash === '';
  return isBare && isDecodable(`${url.username}:${url.password}`) ? url.href : null;
}

/** Node's agents throw on credentials that they cannot decode. */
function isDecodable(text: string): boolean {
  try {
    decodeURIComponent(text);
    return true;
  } catch {
    return false;
  }
}

/** Loopback peers are reached without a proxy, see lungs/http/client/proxies.ts. */
function isLoopback(hostname: string): boolean {
  const host = hostname.replace(/^\[|\]$/g, '');
  if (isIP(host) === 0) return host === 'localhost' || host.endsWith('.localhost');
  return host.startsWith('127.') || host === '::1';
}
