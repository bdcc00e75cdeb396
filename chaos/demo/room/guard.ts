/**
 * Who may talk to the control room: the page that it served itself, on this machine. The room breaks nodes on request,
 * so other sites open in the same browser must not be able to control or read it.
 *
 *   Host     must be a loopback name with our port; foreign names that resolve here (DNS rebinding) are refused
 *   Origin   must be ours if present, and is required on every request that changes something
 *   token    every request that changes something carries the token of this start in its own header. The page has the
 *            token in its HTML. Forms cannot send the header; foreign scripts would need a CORS preflight, which fails
 */
import { timingSafeEqual } from 'node:crypto';
import { TOKEN_HEADER } from '../../../dashboard/room/commands.ts';

export interface Door {
  readonly token: string;
  /** the Host headers that a browser on this machine sends: `127.0.0.1:7000` */
  readonly hosts: readonly string[];
}

interface Visit {
  readonly method: string;
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
}

/** The host names of loopback; `port` is the one that the browser sees. */
export function loopbackHosts(port: number): readonly string[] {
  return [`127.0.0.1:${port}`, `localhost:${port}`, `[::1]:${port}`];
}

/** @returns why the visit is refused, as the detail of a 403; null: it is allowed */
export function refusalOf(visit: Visit, door: Door): string | null {
  const { host, origin } = visit.headers;
  if (typeof host !== 'string' || !door.hosts.includes(host.toLowerCase())) {
    return `Host must be one of ${door.hosts.join(', ')}.`;
  }
  if (origin !== undefined && origin !== `http://${host}`) return 'Origin is another site.';
  const site = visit.headers['sec-fetch-site'];
  const isNavigation = visit.headers['sec-fetch-mode'] === 'navigate' && visit.method === 'GET';
  if (site !== undefined && site !== 'same-origin' && site !== 'none' && !isNavigation) {
    return 'The request comes from another site.';
  }
  if (visit.method === 'GET' || visit.method === 'HEAD') return null;
  if (origin === undefined) return 'Origin is missing.';
  return isToken(visit.headers[TOKEN_HEADER], door.token) ? null : `${TOKEN_HEADER} is missing or wrong.`;
}

function isToken(given: string | readonly string[] | undefined, token: string): boolean {
  if (typeof given !== 'string') return false;
  const [a, b] = [Buffer.from(given), Buffer.from(token)];
  return a.length === b.length && timingSafeEqual(a, b);
}
