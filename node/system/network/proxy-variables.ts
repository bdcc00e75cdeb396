/** Parses the values of the environment variables HTTP_PROXY, HTTPS_PROXY, ALL_PROXY and NO_PROXY as curl does. */
import { domainToASCII } from 'node:url';
import type { Env } from '../env.ts';

/** As in other programs, the same names in lower case work too, and take precedence. */
export const PROXY_VARIABLES = ['HTTP_PROXY', 'HTTPS_PROXY', 'NO_PROXY'] as const;

const VISIBLE_ASCII_PATTERN = /^[\x21-\x7e]+$/;
/** Matches the characters of host names, wildcards, IP addresses, ports and address ranges. */
const NO_PROXY_ENTRY_PATTERN = /^[\w.:*/[\]-]{1,300}$/;

/**
 * Returns a copy of the environment in which each proxy variable in lower case is also set under its upper-case name.
 * As in curl, ALL_PROXY applies to the schemes that have no proxy of their own. A SOCKS proxy there is ignored.
 */
export function normalizeProxyVariables(env: Env): Env {
  const normalizedEnv = { ...env };
  for (const name of PROXY_VARIABLES) {
    const value = env[name.toLowerCase()] ?? env[name];
    if (value !== undefined) normalizedEnv[name] = value;
  }

  const generalProxy = (env['all_proxy'] ?? env['ALL_PROXY'] ?? '').trim();
  if (parseProxyUrl(generalProxy) !== null) {
    normalizedEnv['HTTP_PROXY'] ??= generalProxy;
    normalizedEnv['HTTPS_PROXY'] ??= generalProxy;
  }
  return normalizedEnv;
}

/** Splits the value of NO_PROXY into its entries, which may be invalid. */
export function splitNoProxyList(value: string): readonly string[] {
  return value.split(/[\s,]+/).filter((entry) => entry !== '');
}

/** Returns the entry in ASCII, or null if it is invalid. */
export function parseNoProxyEntry(entry: string): string | null {
  const asciiEntry = VISIBLE_ASCII_PATTERN.test(entry) ? entry : toAsciiDomain(entry);
  return NO_PROXY_ENTRY_PATTERN.test(asciiEntry) ? asciiEntry : null;
}

/** Converts an international domain name to Punycode, and keeps a leading `.` or `*.`. */
function toAsciiDomain(entry: string): string {
  const [, wildcardPrefix = '', domain = ''] = /^(\*?\.)?(.*)$/s.exec(entry) ?? [];
  return wildcardPrefix + domainToASCII(domain);
}

/** Returns the URL of a proxy, or null if it is invalid. A proxy without a scheme uses plain HTTP, as in curl. */
export function parseProxyUrl(value: string): string | null {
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
