/**
 * Finds out whether a proxy refuses the login, when the result of an http:// request has left that open.
 *
 * tinyproxy 1.11.1 refuses a wrong password with 401, which a server behind any proxy can also send. It also closes the
 * connection without reading the request's body, so the client often sees only a reset. The check therefore sends
 * CONNECT, which has no body, and to which only the proxy can respond.
 */
import { request as requestHttp, type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import { request as requestHttps } from 'node:https';
import { isIP, type LookupFunction } from 'node:net';
import { HTTP_PROXY_AUTHENTICATION_REQUIRED, HTTP_UNAUTHORIZED, type LoginCheck } from './proxy-login.ts';
import { getHost, getPort, type Proxies } from './socket-pool.ts';

/** A proxy checks the login before it contacts the target, so a refusal takes little more than two round trips. */
const CHECK_TIMEOUT_MS = 5_000;

/**
 * Creates the check for the proxy of http:// URLs.
 *
 * @param lookup Resolves the name of the proxy. The default is the system's resolver.
 */
export function createLoginCheck(proxies: Proxies, lookup?: LookupFunction): LoginCheck {
  return async (url) => {
    if (proxies.http === null) return 'not-refused';
    const proxy = new URL(proxies.http);
    const target = new URL(url);

    const tunnelResponse = await sendWithoutBody(proxy, 'CONNECT', target, lookup);
    if (tunnelResponse === null) return 'no-response';
    if (tunnelResponse.statusCode === HTTP_UNAUTHORIZED) return 'refused';
    if (tunnelResponse.statusCode !== HTTP_PROXY_AUTHENTICATION_REQUIRED) return 'not-refused';

    // A proxy may demand a login for tunnels only, which must not stop the plain requests.
    const plainResponse = await sendWithoutBody(proxy, 'HEAD', target, lookup);
    const isRefused =
      plainResponse?.statusCode === HTTP_PROXY_AUTHENTICATION_REQUIRED &&
      'proxy-authenticate' in plainResponse.headers;
    return isRefused ? 'refused' : 'not-refused';
  };
}

/** Sends a request on a new connection. Returns the head of the response, or null if the request fails. */
async function sendWithoutBody(
  proxy: URL,
  method: 'CONNECT' | 'HEAD',
  target: URL,
  lookup: LookupFunction | undefined,
): Promise<IncomingMessage | null> {
  const authority = `${target.hostname}:${getPort(target)}`;
  const headers: OutgoingHttpHeaders = { host: authority };
  if (proxy.username !== '' || proxy.password !== '') {
    const credentials = decodeURIComponent(`${proxy.username}:${proxy.password}`);
    headers['proxy-authorization'] = `Basic ${Buffer.from(credentials).toString('base64')}`;
  }

  const host = getHost(proxy);
  const createRequest = proxy.protocol === 'https:' ? requestHttps : requestHttp;
  const request = createRequest({
    host,
    port: getPort(proxy),
    // Without this option, the proxy's certificate would be compared with the header `Host`.
    servername: isIP(host) === 0 ? host : '',
    method,
    path: method === 'CONNECT' ? authority : `${target.origin}${target.pathname}`,
    headers,
    lookup,
    agent: false,
    signal: AbortSignal.timeout(CHECK_TIMEOUT_MS),
  });

  return new Promise((resolve) => {
    const finish = (response: IncomingMessage): void => {
      resolve(response);
      response.socket.destroy();
    };
    request.on('connect', finish).on('response', finish);
    request.on('error', () => resolve(null)).on('close', () => resolve(null));
    request.end();
  });
}
