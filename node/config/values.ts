/**
 * The building blocks with which variables.ts defines the settings of a node:
 *
 * - functions that create zod schemas for text, numbers, booleans and lists
 * - parsers for host names, multiaddrs (the addresses of libp2p) and URLs, which return null for invalid input
 * - functions that make a value safe to print in a message
 *
 * Each schema has a *requirement*, such as "must be true or false". That text is both the error message for an invalid
 * value and the description of the valid values in the reference documentation.
 */
import { isIPv4, isIPv6 } from 'node:net';
import * as z from 'zod';
import { getErrorCode } from '../errors.ts';
import { isNodeId } from '../protocol/ids.ts';

/** Reports a problem or a warning about the setting `name`. The message must not contain a secret. */
export type ProblemReporter = (name: string, message: string) => void;

const MAX_LIST_ITEMS = 256;
const MAX_PORT = 65_535;
const MAX_DNS_NAME_LENGTH = 253;
/** Matches one part of a DNS name. Underscores are allowed, because Docker Compose uses them in host names. */
const DNS_LABEL_PATTERN = /^[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?$/;
/** A message shows at most this many characters of a value, and at most this many invalid items of a list. */
const MAX_SHOWN_LENGTH = 80;
const MAX_SHOWN_ITEMS = 3;

/** Creates a schema for text that matches the pattern. */
export function createTextSchema(pattern: RegExp, requirement: string) {
  return createCustomSchema((value) => (pattern.test(value) ? value : null), requirement);
}

/** Creates a schema for a whole number in decimal digits, from `min` to `max` inclusive. */
export function createIntegerSchema(min: number, max: number) {
  return createCustomSchema((value) => {
    if (!/^\d{1,15}$/.test(value)) return null;
    const number = Number(value);
    return number >= min && number <= max ? number : null;
  }, `must be a whole number from ${min} to ${max}`);
}

/** Creates a schema for a boolean. It accepts several words for each value, in upper or lower case. */
export function createBooleanSchema() {
  return createCustomSchema((value) => {
    const word = value.toLowerCase();
    if (['true', '1', 'yes', 'on'].includes(word)) return true;
    if (['false', '0', 'no', 'off'].includes(word)) return false;
    return null;
  }, 'must be true or false');
}

/** Creates a schema for one of the given lower-case words. The value may be in upper or lower case. */
export function createChoiceSchema<const T extends string>(options: readonly T[]) {
  return createCustomSchema(
    (value) => options.find((option) => option === value.toLowerCase()) ?? null,
    `must be one of ${options.join(', ')}`,
  );
}

/**
 * Creates a schema for a list whose items are separated by commas or white space. Duplicates are removed.
 *
 * @param parseItem Returns the normalised item, or null if the item is invalid.
 */
export function createListSchema(parseItem: (item: string) => string | null, requirement: string) {
  return z
    .string()
    .transform((value, context) => {
      const items = value.split(/[\s,]+/).filter((item) => item !== '');
      if (items.length > MAX_LIST_ITEMS) {
        const message = `has ${items.length} entries, but at most ${MAX_LIST_ITEMS} are allowed`;
        context.issues.push({ code: 'custom', message, input: value });
        return z.NEVER;
      }

      const validItems = new Set<string>();
      const invalidItems: string[] = [];
      for (const item of items) {
        const parsedItem = parseItem(item);
        if (parsedItem === null) invalidItems.push(item);
        else validItems.add(parsedItem);
      }

      if (invalidItems.length > 0) {
        const message = `${requirement} (not ${formatInvalidItems(invalidItems, value)})`;
        context.issues.push({ code: 'custom', message, input: value });
        return z.NEVER;
      }
      return [...validItems];
    })
    .describe(requirement);
}

/**
 * Creates a schema from a parser.
 *
 * @param parse Receives the trimmed text, and returns the value, or null if the text is invalid.
 */
export function createCustomSchema<T>(parse: (value: string) => T | null, requirement: string) {
  return z
    .string()
    .transform((value, context): T => {
      const result = parse(value.trim());
      if (result !== null) return result;

      const message = `${requirement} (is ${JSON.stringify(redactValue(value))})`;
      context.issues.push({ code: 'custom', message, input: value });
      return z.NEVER;
    })
    .describe(requirement);
}

/** Accepts an IP address or a host name. A final dot is removed from a host name. */
export function parseHost(value: string): string | null {
  if (isIPv4(value) || isIPv6(value)) return value;

  const name = parseDnsName(value);
  // The resolver looks up exactly this name in /etc/hosts, where a name with a final dot would not be found.
  return name === null ? null : removeFinalDot(name);
}

/**
 * Accepts a DNS name, unless it consists only of digits and dots. A final dot is allowed and kept. It marks an absolute
 * name, for which resolvers skip the search domains.
 */
export function parseDnsName(value: string): string | null {
  const name = removeFinalDot(value);
  if (name.length > MAX_DNS_NAME_LENGTH) return null;

  const hasValidLabels = name.split('.').every((label) => DNS_LABEL_PATTERN.test(label));
  const isNumeric = /^[\d.]+$/.test(name);
  return hasValidLabels && !isNumeric ? value : null;
}

/** Removes a final dot, so that a name has only one form in comparisons, certificate checks and multiaddrs. */
function removeFinalDot(name: string): string {
  return name.endsWith('.') ? name.slice(0, -1) : name;
}

/** Accepts a multiaddr of the form `/<ip4 or ip6>/<address>/tcp/<port>`. Port 0 selects any free port. */
export function parseListenAddress(value: string): string | null {
  const parts = parseMultiaddr(value);
  if (parts === null) return null;

  const isIpAddress = /^ip[46]$/.test(parts.family);
  return isIpAddress && parts.peerId === null ? value : null;
}

/**
 * Accepts the multiaddr of a peer, `/<family>/<host>/tcp/<port>`, optionally followed by `/p2p/<peer id>`. Port 0 is
 * invalid, because it cannot be dialled.
 */
export function parseBootstrapAddress(value: string): string | null {
  const parts = parseMultiaddr(value);
  if (parts === null) return null;

  const { family, host, port, peerId } = parts;
  if (port === 0) return null;
  if (peerId !== null && !isNodeId(peerId)) return null;

  const peerSuffix = peerId === null ? '' : `/p2p/${peerId}`;
  return `/${family}/${removeFinalDot(host)}/tcp/${port}${peerSuffix}`;
}

/** Accepts the multiaddr at which this node can be dialled. The node appends its own id. */
export function parseAdvertisedAddress(value: string): string | null {
  return value.includes('/p2p/') ? null : parseBootstrapAddress(value);
}

/** The parts of a multiaddr, the address format of libp2p. */
interface MultiaddrParts {
  /** One of `ip4`, `ip6`, `dns`, `dns4` and `dns6`. */
  readonly family: string;
  readonly host: string;
  readonly port: number;
  /** The text after `/p2p/`, or null if the address ends after the port. */
  readonly peerId: string | null;
}

/** Splits `/<family>/<host>/tcp/<port>[/p2p/<peer id>]` into its parts. Returns null for any other text. */
function parseMultiaddr(value: string): MultiaddrParts | null {
  if (!value.startsWith('/')) return null;
  const [family = '', host = '', transport, portText = '', ...peerSegments] = value.slice(1).split('/');

  if (!isValidMultiaddrHost(family, host) || transport !== 'tcp') return null;

  const port = Number(portText);
  const isValidPort = /^\d{1,5}$/.test(portText) && port <= MAX_PORT;
  if (!isValidPort) return null;

  if (peerSegments.length === 0) return { family, host, port, peerId: null };

  const [protocol, peerId, ...extraSegments] = peerSegments;
  if (protocol !== 'p2p' || peerId === undefined || extraSegments.length > 0) return null;
  return { family, host, port, peerId };
}

function isValidMultiaddrHost(family: string, host: string): boolean {
  if (family === 'ip4') return isIPv4(host);
  // An IPv6 address with a zone, such as `fe80::1%eth0`, is not accepted.
  if (family === 'ip6') return isIPv6(host) && !host.includes('%');
  return /^dns[46]?$/.test(family) && parseDnsName(host) !== null;
}

/** Accepts an http or https URL without a query, fragment or credentials. A trailing slash is removed. */
export function parseBaseUrl(value: string): string | null {
  const url = URL.parse(value);
  if (url === null || url.hostname === '') return null;

  // The text is checked as well as the parsed URL, because the parser adds missing slashes and hides empty parts.
  const isHttpUrl = /^https?:\/\//i.test(value) && (url.protocol === 'http:' || url.protocol === 'https:');
  const hasCredentials = url.username !== '' || url.password !== '';
  const hasOtherParts = /[?#@]/.test(value);
  if (!isHttpUrl || hasCredentials || hasOtherParts) return null;

  const host = removeFinalDot(url.hostname);
  if (host === '') return null;

  const portSuffix = url.port === '' ? '' : `:${url.port}`;
  return `${url.protocol}//${host}${portSuffix}${url.pathname.replace(/\/+$/, '')}`;
}

/**
 * Matches `NAME=` for a setting of the node, and captures the name. If a setting's value contains this pattern, the
 * `.env` file probably lacks a line break.
 */
export const SETTING_ASSIGNMENT_PATTERN =
  /(AETHEL_[A-Z0-9_]{1,64}|(?:HTTPS?|NO)_PROXY|(?:https?|no)_proxy)[ \t]*=/;

/** The parts of a value that may be secret, each with the text that replaces it in a message. */
const REDACTIONS: readonly (readonly [pattern: RegExp, replacement: string])[] = [
  // The value of another setting that is on the same line.
  [new RegExp(`${SETTING_ASSIGNMENT_PATTERN.source}.*`, 's'), '$1=…'],
  // The user and the password of a URL. A password may contain any character, and the scheme may be missing.
  [/^(\W?(?:[a-z]+:)?\/\/|(?=[^:]*:)).*@/is, '$1…@'],
  // The start of a password in a URL that has no `@`. That happens if the password contains a `#`, which begins a
  // comment in the `.env` file. A port number after the colon is not redacted.
  [/^(\W?[a-z]+:\/\/[^/:@[]*:)(?!\d*(\/|$)).*/is, '$1…'],
  // The query of a URL.
  [/^(\W?[a-z]+:\/\/[^?]*\?).+/is, '$1…'],
  // Cluster keys, API tokens and PEM blocks, in the forms that the `aethel` commands create.
  [/[0-9a-f]{32,}|aethel_[0-9a-f]{8}_[\w-]+|-----BEGIN.*/gis, '…'],
];

/** Makes a value safe to print: removes whatever looks like a secret, and shortens the rest to fit on one line. */
export function redactValue(value: string): string {
  let redactedValue = value;
  for (const [pattern, replacement] of REDACTIONS)
    redactedValue = redactedValue.replace(pattern, replacement);

  if (redactedValue.length <= MAX_SHOWN_LENGTH) return redactedValue;
  return `${redactedValue.slice(0, MAX_SHOWN_LENGTH)}…`;
}

/** Formats the first invalid items of a list for a message. */
export function formatInvalidItems(invalidItems: readonly string[], listText: string): string {
  // A password in a URL may contain separators, and its pieces would not be recognised as secret. So a list that may
  // contain a password is redacted as a whole.
  const mayContainPassword = listText.includes('@');
  const examples = mayContainPassword ? [listText] : invalidItems.slice(0, MAX_SHOWN_ITEMS);
  return examples.map((example) => JSON.stringify(redactValue(example))).join(', ');
}

/**
 * Describes why a secret's file cannot be read. The path is left out, as users sometimes put the secret itself there.
 */
export function describeUnreadableSecretFile(error: unknown): string {
  return (
    `the file cannot be read (${getErrorCode(error)}); check its path and permissions ` +
    '(the path is not shown, in case it is the secret itself)'
  );
}
