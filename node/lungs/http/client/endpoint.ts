/**
 * A site is a base URL, its own pool of sockets, and the facts about the member that answers there. With one pool per
 * site, giving up on a member closes only that member's sockets.
 */
import type { NodeId } from '../../../protocol/ids.ts';
import type { Holding } from './long-poll-policy.ts';
import type { Door } from './member-client.ts';
import { isLoopbackHost, type Pool } from './proxies.ts';

export interface Site extends Door {
  readonly isConfigured: boolean;
  /** only a third member named this URL, and nobody has answered here yet */
  isTold: boolean;
  readonly holding: Holding;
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
  /** ms until the next probe, before jitter */
  probeMs: number;
  isProbed: boolean;
  cancelProbe: (() => void) | null;
  /** the log already says that somebody without the key answers here */
  isRefusalTold: boolean;
  /** the last answer came from another process with our own identity */
  isTwin: boolean;
}

type Given = Pool & Pick<Site, 'url' | 'isConfigured' | 'isTold' | 'since' | 'probeMs' | 'holding'>;

export function newSite(given: Given): Site {
  return {
    ...given,
    session: null,
    peer: null,
    answeredAt: null,
    records: null,
    failures: 0,
    isProbed: false,
    cancelProbe: null,
    isRefusalTold: false,
    isTwin: false,
  };
}

/** Closes the sockets that are idle now. */
export function idleSocketsEnd({ agent }: Site): void {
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
