/**
 * Provides a `fetch` function that treats proxies as the node does. The ledger passes it to the client library.
 *
 * Node's own `fetch` reads the proxy variables only with NODE_USE_ENV_PROXY, matches NO_PROXY differently from curl,
 * and repeats a refused login with every request.
 */
import { once } from 'node:events';
import { request as requestHttp, type Agent, type IncomingMessage } from 'node:http';
import { request as requestHttps } from 'node:https';
import { Readable } from 'node:stream';
import { getErrorCode } from '../../errors.ts';
import type { Clock } from '../../ports.ts';
import { systemClock } from '../clock.ts';
import type { Env } from '../env.ts';
import { createLoginCheck } from './proxy-login-check.ts';
import { LOGIN_REFUSED_CODE, ProxyLogin } from './proxy-login.ts';
import {
  normalizeProxyVariables,
  parseNoProxyEntry,
  parseProxyUrl,
  splitNoProxyList,
} from './proxy-variables.ts';
import { createSocketPool, type Proxies, type SocketPool } from './socket-pool.ts';

interface SentRequest {
  readonly response: IncomingMessage;
  readonly isSocketReused: boolean;
}

/** The constructor of `Response` refuses a body for these statuses. */
const STATUSES_WITHOUT_BODY: ReadonlySet<number> = new Set([204, 205, 304]);

/**
 * Creates a `fetch` that sends requests through the proxies of the environment. A request that needs no proxy is passed
 * to the global `fetch`. Through a proxy, redirects are not followed.
 *
 * The function keeps a pool of sockets for each origin, so use it only for a fixed set of servers. Like the global
 * `fetch`, it rejects with a `TypeError` whose `cause` gives the reason. After a refused login, nothing is sent through
 * that proxy for a while.
 *
 * @throws If HTTP_PROXY or HTTPS_PROXY is set, but is not the URL of an HTTP proxy.
 */
export function createProxyFetch(env: Env, clock: Clock = systemClock): typeof fetch {
  const proxies = parseProxies(env);
  const poolsByOrigin = new Map<string, SocketPool>();
  const loginsByProxy = new Map<string, ProxyLogin>();

  return async (input, init) => {
    const { origin } = new URL(input instanceof Request ? input.url : input);
    const pool = poolsByOrigin.get(origin) ?? createSocketPool(origin, proxies);
    poolsByOrigin.set(origin, pool);
    const { agent, proxyOrigin } = pool;
    if (proxyOrigin === null) return fetch(input, init);

    const login =
      loginsByProxy.get(proxyOrigin) ?? new ProxyLogin(clock, createLoginCheck(proxies), proxyOrigin);
    loginsByProxy.set(proxyOrigin, login);

    const request = new Request(input, init);
    // The signal of a `Request` stops following the caller's signal once the request is garbage-collected.
    const signal = init?.signal ?? request.signal;
    try {
      return toFetchResponse(await sendAfterLogin(login, request, agent, signal));
    } catch (cause) {
      signal.throwIfAborted();
      throw new TypeError('fetch failed', { cause });
    }
  };
}

/** Returns whether such a `fetch` has failed because a proxy refused the login. The cause explains that to the user. */
export function isProxyLoginError(error: unknown): error is TypeError & { readonly cause: Error } {
  return error instanceof TypeError && getErrorCode(error.cause) === LOGIN_REFUSED_CODE;
}

/** As in curl, an invalid entry of NO_PROXY matches no host. */
function parseProxies(env: Env): Proxies {
  const variables = normalizeProxyVariables(env);
  const parseVariable = (name: 'HTTP_PROXY' | 'HTTPS_PROXY'): string | null => {
    const value = variables[name]?.trim() ?? '';
    if (value === '') return null;

    const url = parseProxyUrl(value);
    // The message leaves out the value, which may contain a password.
    if (url === null)
      throw new Error(`${name} must be the URL of a proxy, http:// or https://, without a path`);
    return url;
  };

  const exempt = splitNoProxyList(variables['NO_PROXY'] ?? '').flatMap(
    (entry) => parseNoProxyEntry(entry) ?? [],
  );
  return { http: parseVariable('HTTP_PROXY'), https: parseVariable('HTTPS_PROXY'), exempt };
}

/** Sends the request when the proxy's login permits it, and records what the result shows about the login. */
async function sendAfterLogin(
  login: ProxyLogin,
  request: Request,
  agent: Agent,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const loginProblem = await login.waitForTurn();
  if (loginProblem !== null) throw createLoginError(loginProblem);

  let sentRequest: SentRequest;
  try {
    sentRequest = await sendRequest(request, agent, signal);
  } catch (error) {
    const refusal = await login.recordResultAndCheck({
      kind: 'error',
      url: request.url,
      code: getErrorCode(error),
    });
    throw refusal === null ? error : createLoginError(refusal);
  }

  const { response, isSocketReused } = sentRequest;
  const refusal = await login.recordResultAndCheck({
    kind: 'response',
    url: request.url,
    status: response.statusCode ?? 0,
    hasChallenge: 'proxy-authenticate' in response.headers,
    serverChallenge: response.headers['www-authenticate'],
    isSocketReused,
  });
  if (refusal === null) return response;

  response.destroy();
  throw createLoginError(refusal);
}

function createLoginError(message: string): Error {
  return Object.assign(new Error(message), { code: LOGIN_REFUSED_CODE });
}

async function sendRequest(request: Request, agent: Agent, signal: AbortSignal): Promise<SentRequest> {
  const body = request.body === null ? undefined : Buffer.from(await request.arrayBuffer());
  const createRequest = request.url.startsWith('https:') ? requestHttps : requestHttp;
  const headers = Object.fromEntries(request.headers);
  const outgoingRequest = createRequest(request.url, { method: request.method, headers, agent, signal });
  // After the response has begun, the stream of its body reports any error.
  outgoingRequest.on('error', () => undefined);
  outgoingRequest.end(body);

  const [response] = (await once(outgoingRequest, 'response')) as [IncomingMessage];
  return { response, isSocketReused: outgoingRequest.reusedSocket };
}

function toFetchResponse(response: IncomingMessage): Response {
  const status = response.statusCode ?? 0;
  const headers = Object.entries(response.headersDistinct).flatMap(([name, values = []]) =>
    values.map((value): [string, string] => [name, value]),
  );
  if (!STATUSES_WITHOUT_BODY.has(status))
    return new Response(Readable.toWeb(response) as ReadableStream<Uint8Array>, { status, headers });

  response.resume();
  return new Response(null, { status, headers });
}
