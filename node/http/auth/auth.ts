/**
 * Who may read, write and operate the node.
 *
 * Writes and operator calls:
 *
 *   with API tokens     everybody who sends one that allows it (tokens.ts), or whose TLS certificate has such roles
 *   without             clients on the same machine, or everybody where the node is explicitly insecure. A browser may
 *                       only write from a page of this very node, because any other page can make it call loopback
 *                       (CSRF, DNS rebinding). That includes pages served by other programs on this machine
 *
 * The Host header does not prove that a client is local: under DNS rebinding, both Host and Origin name the attacker's
 * domain.
 *
 * Reads are open, or need a token as well (`AETHEL_API_READS`, `AETHEL_API_METRICS`). A read without a token is refused
 * if it names an unknown host, see host-names.ts.
 */
import type { IncomingMessage } from 'node:http';
import type { PeerCertificate, TLSSocket } from 'node:tls';
import { HttpProblem } from '../../errors.ts';
import { hostCheck, isLoopbackAddress } from './host-names.ts';
import { mayRead } from './read-rights.ts';
import {
  covers,
  EVERYTHING,
  hasTokens,
  rightsOf,
  subjectOf,
  type Prefixes,
  type Rights,
  type Tokens,
} from './tokens.ts';

/** Who may write if there are no tokens: with `insecure` everybody, otherwise clients on this machine. */
export interface WriterOptions {
  readonly insecure: boolean;
}

/** Read on each call, because a reload may change them. */
export interface ReaderOptions {
  /** whether reads need a token, if any token is configured */
  readonly closed: boolean;
  /** the same for metrics */
  readonly closedMetrics: boolean;
  /** host names of this node, in addition to IP addresses and private names; `*`: all */
  readonly hostNames: readonly string[];
}

/** What routes ask about a reader. */
export interface ReaderCheck {
  /** @throws HttpProblem for a client that may not read this path */
  readonly assertReader: (request: IncomingMessage, path: string) => void;
  /** @throws HttpProblem where reads need a token, and the client's does not allow reading all keys */
  readonly assertReaderOfAll: (request: IncomingMessage) => void;
  /** Whether the client may know why the node is not ready. Everybody may know whether it is. */
  readonly mayKnowReasons: (request: IncomingMessage) => boolean;
}

/** @param tokens read on each call, because a reload may change them */
export function readerCheck(tokens: Tokens, options: ReaderOptions): ReaderCheck {
  const isOurs = hostCheck(options.hostNames);
  return {
    assertReader: (request, path) => {
      const isClosed = path === '/metrics' ? options.closedMetrics : options.closed;
      if (isClosed && hasTokens(tokens)) {
        if (!mayRead(rightsIn(request, tokens), request, path)) throw notAllowed('read this');
        return;
      }
      const { host, authorization } = request.headers;
      if (host === undefined || isOurs(host)) return;
      // A page of another site cannot know a token.
      if (hasTokens(tokens) && authorization !== undefined) rightsIn(request, tokens);
      else if (rightsShown(request, tokens) === null) throw unknownHost(host);
    },
    assertReaderOfAll: (request) => {
      if (options.closed && hasTokens(tokens) && !covers(rightsIn(request, tokens).read, ''))
        throw notAllowed('read all keys');
    },
    mayKnowReasons: (request) => {
      if (!options.closed || !hasTokens(tokens)) return true;
      const rights = rightsShown(request, tokens);
      return rights !== null && mayRead(rights, request, '/ready');
    },
  };
}

function unknownHost(host: string): HttpProblem {
  return new HttpProblem(
    'unknown-host',
    `This node does not know the host name ${host.slice(0, 100)}. If clients reach it under that name, add it to ` +
      'AETHEL_HTTP_NAMES.',
  );
}

/** What routes ask about a writer or an operator. */
export interface WriterCheck {
  /** @returns the keys that the client may write. @throws HttpProblem when there are none */
  readonly assertWriter: (request: IncomingMessage) => Prefixes;
  /** Tells writers apart. It may be a token, so it must not be logged. */
  readonly credentialOf: (request: IncomingMessage) => string;
  /** @returns the operator's name, for the audit log. @throws HttpProblem for a client that may not operate the node */
  readonly assertOperator: (request: IncomingMessage) => string;
}

const WITHOUT_TOKENS: Rights = { ...EVERYTHING, holder: 'nobody: there are no tokens' };

/** @param tokens read on each call, because a reload may change them */
export function writerCheck(tokens: Tokens, options: WriterOptions): WriterCheck {
  const rightsFor = (request: IncomingMessage): Rights => {
    // mutation point: check-writer
    if (hasTokens(tokens)) return rightsIn(request, tokens);
    assertNearby(request, options);
    return WITHOUT_TOKENS;
  };
  return {
    assertWriter: (request) => {
      const { write } = rightsFor(request);
      if (write.length === 0) throw notAllowed('write');
      return write;
    },
    credentialOf: (request) =>
      hasTokens(tokens)
        ? (bearerOf(request) ?? subjectOf(commonNameOf(request.socket as TLSSocket) ?? ''))
        : '',
    assertOperator: (request) => {
      const { operate, holder = 'unnamed' } = rightsFor(request);
      if (!operate) throw notAllowed('operate the node');
      return holder;
    },
  };
}

/** @param prefixes what `assertWriter` returned */
export function assertCovered(prefixes: Prefixes, key: string): void {
  if (!covers(prefixes, key)) throw notAllowed(`write the key ${JSON.stringify(key.slice(0, 80))}`);
}

function notAllowed(what: string): HttpProblem {
  return new HttpProblem('forbidden', `This token may not ${what}.`, {
    headers: { 'WWW-Authenticate': 'Bearer realm="aethel", error="insufficient_scope"' },
  });
}

/** @throws HttpProblem without a valid token */
function rightsIn(request: IncomingMessage, tokens: Tokens): Rights {
  const rights = rightsShown(request, tokens);
  if (rights !== null) return rights;
  const given = bearerOf(request);
  throw new HttpProblem(
    'unauthorized',
    given === null ? 'Needs an API token: "Authorization: Bearer <token>".' : 'The bearer token is wrong.',
    {
      headers: {
        'WWW-Authenticate':
          given === null ? 'Bearer realm="aethel"' : 'Bearer realm="aethel", error="invalid_token"',
      },
    },
  );
}

/**
 * A token takes precedence over a client certificate. A browser presents its certificate for any page, so the
 * certificate grants no rights to a script unless its page came from loopback. So calls from `/docs` under another
 * host need a token to write.
 */
function rightsShown(request: IncomingMessage, tokens: Tokens): Rights | null {
  const given = bearerOf(request);
  if (given !== null) return rightsOf(given, tokens);
  const name = commonNameOf(request.socket as TLSSocket);
  if (name === null || isFromForeignPage(request)) return null;
  return tokens.apiTokens?.get(subjectOf(name))?.rights ?? null;
}

/** Cached, because reading a certificate costs as much as several requests. */
const commonNames = new WeakMap<TLSSocket, string | null>();

/** @returns null unless our CA has signed a certificate with exactly one common name */
function commonNameOf(socket: TLSSocket): string | null {
  if (!socket.authorized) return null;
  if (!commonNames.has(socket)) {
    const name = (socket.getPeerCertificate() as Partial<PeerCertificate> | null)?.subject?.CN;
    commonNames.set(socket, typeof name === 'string' ? name : null);
  }
  return commonNames.get(socket) ?? null;
}

function bearerOf({ headers }: IncomingMessage): string | null {
  return /^Bearer +(\S+) *$/i.exec(headers.authorization ?? '')?.[1] ?? null;
}

function assertNearby(request: IncomingMessage, options: WriterOptions): void {
  if (isFromForeignPage(request)) {
    throw new HttpProblem(
      'forbidden',
      'Web pages of other sites may not write to this node. Set AETHEL_API_TOKEN and send it as a bearer token.',
    );
  }
  if (options.insecure || (isLoopbackAddress(request.socket.remoteAddress) && !isForwarded(request))) return;
  throw new HttpProblem(
    'forbidden',
    'This node has no API token, so only clients on the same machine may write. Set AETHEL_API_TOKEN and send ' +
      'it as a bearer token. To let every client write, set AETHEL_API_INSECURE=true.',
  );
}

/** Headers that proxies and CDNs add to name the original client. */
const FORWARDING =
  /^(forwarded|via|x-(forwarded|original|real|client|cluster|remote|envoy|amzn|azure)\b.*|(cf|true|fastly)-.*ip.*)$/;

/**
 * Behind a proxy on this machine every client looks local, so forwarded requests do not count as local. nginx adds no
 * header by default, but it speaks HTTP/1.0 to the node, which modern clients do not.
 */
function isForwarded({ headers, httpVersion }: IncomingMessage): boolean {
  return httpVersion === '1.0' || Object.keys(headers).some((name) => FORWARDING.test(name));
}

/**
 * Browsers send Origin with every write. Some leave it out in special cases, but then send Sec-Fetch-Site. Other
 * clients send neither.
 */
function isFromForeignPage({ headers }: IncomingMessage): boolean {
  const { origin, host = '' } = headers;
  const site = headers['sec-fetch-site'];
  if (site !== undefined && site !== 'same-origin' && site !== 'none') return true;
  return origin !== undefined && !isOwnOrigin(origin, host);
}

/** Whether the page comes from the address that the request goes to, and this address is loopback. */
function isOwnOrigin(origin: string, asked: string): boolean {
  const url = URL.parse(origin);
  if (url === null || (url.protocol !== 'http:' && url.protocol !== 'https:')) return false;
  if (URL.parse(`${url.protocol}//${asked}`)?.host !== url.host) return false;
  const host = url.hostname.replace(/^\[|\]$/g, '');
  return host === 'localhost' || isLoopbackAddress(host);
}
