/**
 * Decides which HTTP requests the demo's server accepts. The server injects faults into nodes on request, so only the
 * page that it has served itself may use it. Other sites that are open in the same browser must not be able to control
 * the server or read from it.
 *
 * The guard checks these headers:
 * - `Host` must be a loopback name or an explicitly allowed name, which prevents DNS rebinding. The port is ignored,
 *   because port forwarding may change it.
 * - `Origin`, if present, must be the server itself or an allowed name. Every request that changes something must have
 *   this header.
 * - `Sec-Fetch-Site` must not name another site, unless the user is following a link to the page.
 * - Every request that changes something must carry a token in a custom header. The server generates the token when it
 *   starts, and sends it in the event stream. A form cannot send the header, and a script of another site would need a
 *   CORS preflight request, which fails.
 */
import { timingSafeEqual } from 'node:crypto';
import { TOKEN_HEADER } from '../room/commands.ts';

export interface GuardOptions {
  readonly token: string;
  /** The host names that are allowed in addition to the loopback names, in the form that `parseHostName` returns. */
  readonly allowedHosts: readonly string[];
}

type HeaderValue = string | readonly string[] | undefined;

interface IncomingRequest {
  readonly method: string;
  readonly headers: Readonly<Record<string, HeaderValue>>;
}

const LOOPBACK_NAME = /^(localhost|127(\.\d{1,3}){3}|\[::1\])$/;
/** Captures a host name, an IPv4 address or a bracketed IPv6 address, which may be followed by a port. */
const HOST_WITH_OPTIONAL_PORT = /^([\w.-]+|\[[\da-f:]+\])(:\d{1,5})?$/;
/** Captures the host and port of an origin. */
const HTTP_ORIGIN = /^https?:\/\/(.+)$/;

/** Returns the reason why the request is refused, for the body of a 403 response, or null if the request is allowed. */
export function findRefusalReason(request: IncomingRequest, options: GuardOptions): string | null {
  const { host, origin } = request.headers;

  const hostName = typeof host === 'string' ? parseHostName(host) : null;
  if (typeof host !== 'string' || hostName === null)
    return 'The Host header is missing or invalid. Open the URL that the demo printed in the terminal.';
  const isHostAllowed = LOOPBACK_NAME.test(hostName) || options.allowedHosts.includes(hostName);
  if (!isHostAllowed)
    return (
      'The demo does not accept requests for this host name. Use localhost, or ' +
      `start the demo with --allow-host ${hostName} if that name is yours.`
    );

  if (origin !== undefined && !isOriginAllowed(origin, host, options)) {
    return (
      'The Origin header names another site. If that site is your ' +
      'proxy, start the demo with --allow-host and its name.'
    );
  }
  if (isCrossSiteFetch(request))
    return 'The request comes from another site. Open the URL that the demo printed directly in your browser.';

  const isReadOnly = request.method === 'GET' || request.method === 'HEAD';
  if (isReadOnly) return null;

  if (origin === undefined) return 'The Origin header is missing. Send commands from the page of the demo.';
  if (!isValidToken(request.headers[TOKEN_HEADER], options.token))
    return `The header ${TOKEN_HEADER} is missing or wrong. Reload the page to get the current token.`;
  return null;
}

/** Returns the lower-case name from a text of the form `name` or `name:port`, or null if the text has another form. */
export function parseHostName(host: string): string | null {
  const match = HOST_WITH_OPTIONAL_PORT.exec(host.toLowerCase());
  return match?.[1] ?? null;
}

/**
 * Returns whether the origin matches the `Host` header or has an allowed name. The scheme is ignored, because a proxy
 * may add TLS. An origin with an allowed name may differ from `Host`, because a proxy may replace `Host` with the
 * address to which it forwards.
 */
function isOriginAllowed(origin: HeaderValue, host: string, options: GuardOptions): boolean {
  const originHost = typeof origin === 'string' ? HTTP_ORIGIN.exec(origin)?.[1] : undefined;
  if (originHost === host) return true;

  const originName = parseHostName(originHost ?? '');
  return options.allowedHosts.includes(originName ?? '');
}

/** Returns whether the browser reports that another site has caused the request, other than by a link to the page. */
function isCrossSiteFetch(request: IncomingRequest): boolean {
  const fetchSite = request.headers['sec-fetch-site'];
  // The value `none` means that the user has made the request, for example by typing the URL.
  const isFromOtherSite = fetchSite !== undefined && fetchSite !== 'same-origin' && fetchSite !== 'none';
  const isNavigation = request.headers['sec-fetch-mode'] === 'navigate' && request.method === 'GET';
  return isFromOtherSite && !isNavigation;
}

function isValidToken(receivedToken: HeaderValue, expectedToken: string): boolean {
  if (typeof receivedToken !== 'string') return false;

  const receivedBytes = Buffer.from(receivedToken);
  const expectedBytes = Buffer.from(expectedToken);
  return receivedBytes.length === expectedBytes.length && timingSafeEqual(receivedBytes, expectedBytes);
}
