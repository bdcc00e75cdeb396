/** Parsers for the values of settings. Each takes text and returns the value or a problem, and describes its range. */
import { isIPv4, isIPv6 } from 'node:net';
import * as z from 'zod';
import { codeOf } from '../errors.ts';
import { isNodeId } from '../protocol/ids.ts';

/** Variables by name, as in `process.env`. */
export type Env = Readonly<Record<string, string | undefined>>;
/** Reports a problem or warning about the setting `name`. The text must not contain a secret. */
export type Complain = (name: string, problem: string) => void;

const LIST_MAX = 256;

/** Text that matches the pattern. */
export function text(pattern: RegExp, problem: string) {
  return parsed((value) => (pattern.test(value) ? value : null), problem);
}

/** Decimal digits for a number from `min` to `max`, both included. */
export function integer(min: number, max: number) {
  return parsed((value) => {
    const number = /^\d{1,15}$/.test(value) ? Number(value) : Number.NaN;
    return number >= min && number <= max ? number : null;
  }, `must be a whole number from ${min} to ${max}`);
}

/** true, 1, yes, on, or their opposites, in any case. */
export function flag() {
  return parsed((value) => {
    const word = value.toLowerCase();
    if (['true', '1', 'yes', 'on'].includes(word)) return true;
    return ['false', '0', 'no', 'off'].includes(word) ? false : null;
  }, 'must be true or false');
}

/** One of the options, which are in lower case. The value may be in any case. */
export function choice<const T extends string>(options: readonly T[]) {
  return parsed(
    (value) => options.find((option) => option === value.toLowerCase()) ?? null,
    `must be one of ${options.join(', ')}`,
  );
}

/** Values separated by commas or white space; duplicates count once. */
export function list(parse: (item: string) => string | null, problem: string) {
  return z
    .string()
    .transform((value, context) => {
      const items = value.split(/[\s,]+/).filter((item) => item !== '');
      if (items.length > LIST_MAX) {
        context.issues.push({
          code: 'custom',
          message: `has ${items.length} entries, at most ${LIST_MAX}`,
          input: value,
        });
        return z.NEVER;
      }
      const good = items.map(parse);
      const bad = items.filter((_, i) => good[i] === null);
      if (bad.length > 0) {
        const shown = shownItems(bad, value);
        context.issues.push({ code: 'custom', message: `${problem} (not ${shown})`, input: value });
        return z.NEVER;
      }
      return [...new Set(good.filter((item) => item !== null))];
    })
    .describe(problem);
}

/** A zod schema from a function that gets the trimmed text, and returns null if it is invalid. */
export function parsed<T>(parse: (value: string) => T | null, problem: string) {
  return z
    .string()
    .transform((value, context): T => {
      const result = parse(value.trim());
      if (result !== null) return result;
      context.issues.push({
        code: 'custom',
        message: `${problem} (is ${JSON.stringify(clip(value))})`,
        input: value,
      });
      return z.NEVER;
    })
    .describe(problem);
}

/** An IP address or a host name, without a final dot; null: neither. */
export function hostOf(value: string): string | null {
  if (isIPv4(value) || isIPv6(value)) return value;
  const name = dnsNameOf(value);
  // The resolver looks up exactly this name in /etc/hosts.
  return name === null ? null : withoutLastDot(name);
}

/**
 * Labels of letters, digits, dashes and underscores (docker compose uses them), but not only digits and dots. A final
 * dot is allowed: it marks an absolute name, for which resolvers skip the search domains.
 */
export function dnsNameOf(value: string): string | null {
  const name = withoutLastDot(value);
  const isName =
    name.length <= 253 &&
    name.split('.').every((label) => /^[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?$/.test(label));
  return isName && !/^[\d.]+$/.test(name) ? value : null;
}

/** Removes the final dot, so that each name has one form in comparisons, certificate checks and multiaddrs. */
function withoutLastDot(name: string): string {
  return name.endsWith('.') ? name.slice(0, -1) : name;
}

/** `/ip4|ip6/<address>/tcp/<port>`; port 0: any free port. */
export function listenAddressOf(value: string): string | null {
  const parts = splitMultiaddr(value);
  return parts !== null && /^ip[46]$/.test(parts.family) && parts.peer === null ? value : null;
}

/** `/ip4|ip6|dns|dns4|dns6/<host>/tcp/<port>[/p2p/<peer id>]`, with a port that can be dialled. */
export function bootstrapAddressOf(value: string): string | null {
  const parts = splitMultiaddr(value);
  if (parts === null || parts.port === 0 || (parts.peer !== null && !isNodeId(parts.peer))) return null;
  const { family, host, port, peer } = parts;
  return `/${family}/${withoutLastDot(host)}/tcp/${port}${peer === null ? '' : `/p2p/${peer}`}`;
}

interface MultiaddrParts {
  readonly family: string;
  readonly host: string;
  readonly port: number;
  readonly peer: string | null;
}

function splitMultiaddr(value: string): MultiaddrParts | null {
  const [empty, family = '', host = '', tcp, portText = '', p2p, peer, ...rest] = value.split('/');
  const port = /^\d{1,5}$/.test(portText) ? Number(portText) : Number.NaN;
  const isHost =
    (family === 'ip4' && isIPv4(host)) ||
    (family === 'ip6' && isIPv6(host) && !host.includes('%')) ||
    (/^dns[46]?$/.test(family) && dnsNameOf(host) !== null);
  if (empty !== '' || !isHost || tcp !== 'tcp' || !(port <= 65_535) || rest.length > 0) return null;
  if (p2p === undefined) return { family, host, port, peer: null };
  return p2p === 'p2p' && peer !== undefined ? { family, host, port, peer } : null;
}

/** http or https, without path, query, fragment or user; a lone trailing slash is dropped. */
export function baseUrlOf(value: string): string | null {
  const url = URL.parse(value);
  if (url === null || !/^https?:\/\//i.test(value) || url.hostname === '') return null;
  const isBare = url.username === '' && url.password === '' && url.pathname === '/' && !/[?#@]/.test(value);
  if (!isBare || (url.protocol !== 'http:' && url.protocol !== 'https:')) return null;
  const { protocol, hostname, port } = url;
  const host = withoutLastDot(hostname);
  return host === '' ? null : `${protocol}//${host}${port === '' ? '' : `:${port}`}`;
}

/** The start of a setting. Inside a value it means that a line break is missing. */
export const SETTING_START = /(AETHEL_[A-Z0-9_]{1,64}|(?:HTTPS?|NO)_PROXY|(?:https?|no)_proxy)[ \t]*=/;

/** What a message leaves out of a value, with its replacement. */
const HIDDEN: readonly (readonly [RegExp, string])[] = [
  [new RegExp(`${SETTING_START.source}.*`, 's'), '$1=…'],
  // The user and password of a URL. A password may contain any character, and the scheme may be missing.
  [/^(\W?(?:[a-z]+:)?\/\/|(?=[^:]*:)).*@/is, '$1…@'],
  // A password that a `#` has cut off from its `@`.
  [/^(\W?[a-z]+:\/\/[^/:@[]*:)(?!\d*(\/|$)).*/is, '$1…'],
  // The query of a URL.
  [/^(\W?[a-z]+:\/\/[^?]*\?).+/is, '$1…'],
  // Keys and tokens, as our commands make them.
  [/[0-9a-f]{32,}|aethel_[0-9a-f]{8}_[\w-]+|-----BEGIN.*/gis, '…'],
];

/** Shortens a value for one line, and removes what looks like a secret. */
export function clip(value: string): string {
  const shown = HIDDEN.reduce((rest, [pattern, replacement]) => rest.replace(pattern, replacement), value);
  return shown.length <= 80 ? shown : `${shown.slice(0, 80)}…`;
}

/** The first wrong items of a list. A password may contain separators, so a list with an `@` is clipped as a whole. */
export function shownItems(items: readonly string[], whole: string): string {
  const shown = whole.includes('@') ? [whole] : items.slice(0, 3);
  return shown.map((item) => JSON.stringify(clip(item))).join(', ');
}

/** The problem with a file of secrets. It leaves out the path, where people put the secret itself by mistake. */
export function unreadable(error: unknown): string {
  return `the file cannot be read (${codeOf(error)}); its path is not shown, in case it is the secret itself`;
}
