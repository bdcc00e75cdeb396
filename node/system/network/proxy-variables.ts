/** Parses the values of the environment variables HTTP_PROXY, HTTPS_PROXY, ALL_PROXY and NO_PROXY as curl does. */
import { domainToASCII } from 'node:url';
import type { Env } from '../env.ts';

/** As in other programs, the same names in lower case work too, and take precedence. */
export const PROXY_VARIABLES = ['HTTP_PROXY', 'HTTPS_PROXY', 'NO_PROXY'] as const;

/** The port of an http:// proxy whose URL has none, as in curl. For an https:// proxy, curl uses the usual 443. */
const DEFAULT_HTTP_PROXY_PORT = '1080';

const VISIBLE_ASCII_PATTERN = /^[\x21-\x7e]+$/;
/** Matches the characters of host names, wildcards, IP addresses, ports and address ranges. */
const NO_PROXY_ENTRY_PATTERN = /^[\w.:*/[\]-]{1,300}$/;

/**
 * Returns a copy of the environment in which each proxy variable in lower case is also set under its upper-case name.
 * As in curl, ALL_PROXY applies to the schemes that have no proxy of their own. A SOCKS proxy there is ignored.
 *
 * A blank variable gives way to the next one. If there is none, the blank stays, so that a `.env` file can still
 * override an inherited value.
 */
export function normalizeProxyVariables(env: Env): Env {
  const generalProxy = [env['all_proxy'], env['ALL_PROXY']].find(isFilled)?.trim() ?? '';
  const fallbackProxy = parseProxyUrl(generalProxy) === null ? undefined : generalProxy;

  const normalizedEnv = { ...env };
  for (const name of PROXY_VARIABLES) {
    const lowerCaseValue = env[name.toLowerCase()];
    const fallback = name === 'NO_PROXY' ? undefined : fallbackProxy;
    const value = [lowerCaseValue, env[name], fallback].find(isFilled) ?? lowerCaseValue;
    if (value !== undefined) normalizedEnv[name] = value;
  }
  return normalizedEnv;
}

function isFilled(value: string | undefined): boolean {
  return value !== undefined && value.trim() !== '';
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

/**
 * Returns the URL of a proxy, or null if it is invalid. The scheme and the port have curl's defaults. The result is an
 * ordinary URL, in which a missing port means 80 or 443, so it must not be passed to this function again.
 */
export function parseProxyUrl(value: string): string | null {
  const text = value.includes('://') ? value : `http://${value}`;
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol) || url.hostname === '') return null;

  // `URL` drops an explicit port 80 from an http:// URL, but keeps it under another scheme.
  const hasPort = url.port !== '' || URL.parse(text.replace(/^http:/i, 'https:'))?.port === '80';
  if (url.protocol === 'http:' && !hasPort) url.port = DEFAULT_HTTP_PROXY_PORT;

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
