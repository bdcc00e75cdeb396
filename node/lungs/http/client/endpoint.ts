/**
 * An endpoint is a base URL, its own pool of sockets, and the facts about the member that answers there. With one pool
 * per endpoint, giving up on a member closes only that member's sockets.
 */
import type { NodeId } from '../../../protocol/ids.ts';
import type { ClientSession } from '../noise/client-session.ts';
import type { LongPollPolicy } from './long-poll-policy.ts';
import { isLoopbackHost, type Pool } from './proxies.ts';

/**
 * `EndpointRegistry` owns its fields, except `session`, `backoffMs` and `isStalled` (`MemberClient`),
 * and `records` (`beaconIn`).
 */
export interface Endpoint extends Pool {
  /** without a trailing slash */
  readonly url: string;
  /** the session with the member that last answered here; null: none yet */
  session: ClientSession | null;
  readonly isConfigured: boolean;
  /** only a third member named this URL, and nobody has answered here yet */
  isTold: boolean;
  readonly longPolls: LongPollPolicy;
  /** monotonic ms when it became known */
  readonly since: number;
  /** the member that answered here last */
  peer: NodeId | null;
  /** monotonic ms of the last signed answer */
  answeredAt: number | null;
  /** record count in the last beacon */
  records: number | null;
  /** failures in a row */
  failures: number;
  /** the least time limit of a call, ms: the process there is slow */
  backoffMs: number;
  /** the last call timed out although the other machine had accepted the connection */
  isStalled: boolean;
  /** ms until the next probe, before jitter */
  probeMs: number;
  isProbed: boolean;
  cancelProbe: (() => void) | null;
  /** the log already says that somebody without the key answers here */
  isRefusalLogged: boolean;
  /** the last answer came from another process with our own identity */
  isTwin: boolean;
}

type Given = Pool & Pick<Endpoint, 'url' | 'isConfigured' | 'isTold' | 'since' | 'probeMs' | 'longPolls'>;

/** An endpoint at which nobody has answered yet. */
export function newEndpoint(given: Given): Endpoint {
  return {
    ...given,
    session: null,
    peer: null,
    answeredAt: null,
    records: null,
    failures: 0,
    backoffMs: 0,
    isStalled: false,
    isProbed: false,
    cancelProbe: null,
    isRefusalLogged: false,
    isTwin: false,
  };
}

/** Whether the other machine has accepted a connection on which its process has not answered yet. */
export function hasWaitingSocket({ agent }: Endpoint): boolean {
  return Object.values(agent.sockets).some((sockets) =>
    sockets?.some(({ readyState, bytesRead }) => readyState === 'open' && bytesRead === 0),
  );
}

/** Closes the sockets that are idle now. */
export function closeIdleSockets({ agent }: Endpoint): void {
  for (const sockets of Object.values(agent.freeSockets)) {
    for (const socket of sockets ?? []) socket.destroy();
  }
}

/**
 * @returns scheme, host, port and path prefix without a trailing slash, or null when it cannot be a member's base URL
 */
export function normalUrl(address: string): string | null {
  if (address.length > 2048 || !URL.canParse(address)) return null;
  const { protocol, origin, pathname, username, password, search, hash } = new URL(address);
  if (protocol !== 'http:' && protocol !== 'https:') return null;
  if (`${username}${password}${search}${hash}` !== '') return null;
  return origin + pathname.replace(/\/+$/, '');
}

/** Whether only this machine can reach the URL. */
export function isLoopbackUrl(url: string): boolean {
  return URL.canParse(url) && isLoopbackHost(new URL(url).hostname.replace(/^\[|\]$/g, ''));
}
