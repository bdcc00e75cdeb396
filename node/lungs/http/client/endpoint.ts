/**
 * Defines the endpoint, which holds everything that the HTTP transport knows about one base URL and about the member of
 * the cluster that responds there. Each endpoint has its own pool of sockets, so that giving up on one member closes
 * only the sockets to that member.
 *
 * A probe is a request that finds out which member responds at the URL. All times are on the monotonic clock.
 */
import type { RequestOptions } from 'node:https';
import { urlToHttpOptions } from 'node:url';
import type { NodeId } from '../../../protocol/ids.ts';
import type { ProxyLogin } from '../../../system/network/proxy-login.ts';
import { SYNC_PATH } from '../member-protocol.ts';
import type { ReverseChannel } from '../reverse/reverse-channel.ts';
import type { ClientSession } from '../noise/client-session.ts';
import type { LongPollPolicy } from './long-poll-policy.ts';
import { getHost, isLoopbackHost, type SocketPool } from '../../../system/network/socket-pool.ts';

/**
 * The state of one base URL. The class `MemberClient` updates `session`, `backoffMs`, `isStalled` and `isUploadSlow`.
 * The function `readBeacon` updates `recordCount`. `HttpLung` counts the exchanges. The class `EndpointRegistry`
 * maintains the other fields.
 */
export interface Endpoint extends SocketPool {
  /** The base URL, without a trailing slash. For a reverse channel, it is only a name. */
  readonly url: string;
  /** The parts of the URL to which all outer requests go. */
  readonly syncTarget: RequestOptions;
  /** Carries the requests in place of the sockets if the member accepts no incoming connections. Otherwise null. */
  readonly reverseChannel: ReverseChannel | null;
  /** The login at the proxy, which all endpoints behind that proxy share. It is null if there is no proxy. */
  readonly proxyLogin: ProxyLogin | null;
  /** The encrypted session with the member that last responded at the URL, or null if there is none. */
  session: ClientSession | null;
  /** Whether the URL comes from the node's settings. */
  readonly isConfigured: boolean;
  /** Whether the URL is known only from another member's report, and no member has responded there yet. */
  isUnconfirmedReport: boolean;
  readonly longPollPolicy: LongPollPolicy;
  /** When the URL became known. */
  readonly addedAtMs: number;
  /** The member that last responded at the URL, or null if no other member is known to be there. */
  peer: NodeId | null;
  /** When the last authenticated response arrived, or null if none has arrived. */
  lastResponseAtMs: number | null;
  /** The number of records that the member last reported to have, or null if it has not reported any number. */
  recordCount: number | null;
  consecutiveFailures: number;
  /** The number of probes since the last response. */
  failedProbeCount: number;
  runningExchangeCount: number;
  /** The minimum timeout of the next request. It grows while the member's process responds slowly. */
  backoffMs: number;
  /** Whether the last request timed out although the remote machine had accepted the connection. */
  isStalled: boolean;
  /** Whether the last large request was slow or timed out, which suggests a thin line. */
  isUploadSlow: boolean;
  /** The delay before the next probe, without jitter. */
  nextProbeDelayMs: number;
  isProbeRunning: boolean;
  /** Cancels the next probe. It is null if no probe is scheduled. */
  cancelScheduledProbe: (() => void) | null;
  /** Whether this node has already logged that the server at the URL lacks the cluster's key. */
  isRefusalLogged: boolean;
  /** Whether the last response came from another process that uses this node's identity. */
  hasDuplicateIdentity: boolean;
}

type InitialEndpointFields = SocketPool &
  Pick<
    Endpoint,
    | 'url'
    | 'reverseChannel'
    | 'proxyLogin'
    | 'isConfigured'
    | 'isUnconfirmedReport'
    | 'addedAtMs'
    | 'nextProbeDelayMs'
    | 'longPollPolicy'
  >;

const MAX_URL_LENGTH = 2048;

/** Creates an endpoint at which no member has responded yet. */
export function createEndpoint(initialFields: InitialEndpointFields): Endpoint {
  const { protocol, hostname, port, path } = urlToHttpOptions(new URL(initialFields.url + SYNC_PATH));
  return {
    ...initialFields,
    syncTarget: { protocol, hostname, port, path },
    session: null,
    peer: null,
    lastResponseAtMs: null,
    recordCount: null,
    consecutiveFailures: 0,
    failedProbeCount: 0,
    runningExchangeCount: 0,
    backoffMs: 0,
    isStalled: false,
    isUploadSlow: false,
    isProbeRunning: false,
    cancelScheduledProbe: null,
    isRefusalLogged: false,
    hasDuplicateIdentity: false,
  };
}

/** Returns whether the remote machine has accepted a connection on which its process has not sent anything yet. */
export function hasWaitingSocket({ agent }: Endpoint): boolean {
  for (const sockets of Object.values(agent.sockets)) {
    for (const socket of sockets ?? []) {
      if (socket.readyState === 'open' && socket.bytesRead === 0) return true;
    }
  }
  return false;
}

/** Closes the sockets that carry no request at the moment. */
export function closeIdleSockets({ agent }: Endpoint): void {
  for (const sockets of Object.values(agent.freeSockets)) {
    for (const socket of sockets ?? []) socket.destroy();
  }
}

/**
 * Normalizes an address to its scheme, host, port and path, without a trailing slash.
 *
 * @returns Null if the address is not a valid base URL of a member.
 */
export function normalizeBaseUrl(address: string): string | null {
  if (address.length > MAX_URL_LENGTH || !URL.canParse(address)) return null;

  const url = new URL(address);
  if (url.protocol !== 'http:' && url.protocol !== 'https:') return null;

  const hasCredentials = url.username !== '' || url.password !== '';
  const hasQueryOrFragment = url.search !== '' || url.hash !== '';
  if (hasCredentials || hasQueryOrFragment) return null;

  const pathWithoutTrailingSlash = url.pathname.replace(/\/+$/, '');
  return url.origin + pathWithoutTrailingSlash;
}

/** Returns whether the URL's host is a loopback address, which only the same machine can reach. */
export function isLoopbackUrl(url: string): boolean {
  return URL.canParse(url) && isLoopbackHost(getHost(new URL(url)));
}
