/**
 * Who may talk to the control room: the page that it served itself, on this machine. The room breaks nodes on request,
 * so other sites open in the same browser must not be able to control or read it.
 *
 *   Host     must be a loopback name or an allowed one, against DNS rebinding. A forward may change the port
 *   Origin   must be ours or allowed if present, and is required on every request that changes something
 *   token    every request that changes something carries the token of this start in its own header. The page has the
 *            token in its HTML. Forms cannot send the header; foreign scripts would need a CORS preflight, which fails
 */
import { timingSafeEqual } from 'node:crypto';
import { TOKEN_HEADER } from '../room/commands.ts';

export interface Door {
  readonly token: string;
  /** the allowed names besides those of loopback, as `hostNameOf` returns them */
  readonly hosts: readonly string[];
}

interface Visit {
  readonly method: string;
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
}

const LOOPBACK = /^(localhost|127(\.\d{1,3}){3}|\[::1\])$/;

/** @returns why the visit is refused, as the detail of a 403; null: it is allowed */
export function refusalOf(visit: Visit, door: Door): string | null {
  const { host, origin } = visit.headers;
  const name = typeof host === 'string' ? hostNameOf(host) : null;
  if (typeof host !== 'string' || name === null) return 'Host is missing or invalid.';
  if (!LOOPBACK.test(name) && !door.hosts.includes(name))
    return `Use localhost, or start the demo with --allow-host ${name} if that name is yours.`;
  // A proxy may add TLS, and may replace Host by the address that it forwards to.
  const from = typeof origin === 'string' ? /^https?:\/\/(.+)$/.exec(origin)?.[1] : undefined;
  if (origin !== undefined && from !== host && !door.hosts.includes(hostNameOf(from ?? '') ?? ''))
    return 'Origin is another site. If it is your proxy, start the demo with --allow-host and its name.';
  const site = visit.headers['sec-fetch-site'];
  const isNavigation = visit.headers['sec-fetch-mode'] === 'navigate' && visit.method === 'GET';
  if (site !== undefined && site !== 'same-origin' && site !== 'none' && !isNavigation) {
    return 'The request comes from another site.';
  }
  if (visit.method === 'GET' || visit.method === 'HEAD') return null;
  if (origin === undefined) return 'Origin is missing.';
  return isToken(visit.headers[TOKEN_HEADER], door.token) ? null : `${TOKEN_HEADER} is missing or wrong.`;
}

/** @returns the name in `name` or `name:port`, in lower case; null: the text is neither */
export function hostNameOf(host: string): string | null {
  return /^([\w.-]+|\[[\da-f:]+\])(:\d{1,5})?$/.exec(host.toLowerCase())?.[1] ?? null;
}

function isToken(given: string | readonly string[] | undefined, token: string): boolean {
  if (typeof given !== 'string') return false;
  const [a, b] = [Buffer.from(given), Buffer.from(token)];
  return a.length === b.length && timingSafeEqual(a, b);
}
