/**
 * Access control of the HTTP API: decides who may read, write and operate the node. The app creates these checks once,
 * and the routes call them for each request.
 *
 * Writes and operator calls need a token or a TLS client certificate with the necessary rights. So do reads of data,
 * unless `AETHEL_API_READS` opens them. A node has no token only with `AETHEL_API_INSECURE`. Every client may then
 * write, except for the web pages of other sites, which could make a browser call the node (CSRF).
 *
 * A read without a token is refused if its Host header has an unknown name. This prevents DNS rebinding, in which an
 * attacker points the domain of a web page at this node's address.
 *
 * This is the main file of the folder. Read tokens.ts next for tokens and their rights, and read-rights.ts for reads
 * that are limited to key prefixes.
 */
import type { IncomingMessage } from 'node:http';
import type { PeerCertificate, TLSSocket } from 'node:tls';
import { HttpProblem } from '../../errors.ts';
import type { RequestHead } from '../request/head.ts';
import { createHostCheck, isLoopbackAddress } from './host-names.ts';
import { canReadPath, isStatusPath } from './read-rights.ts';
import {
  matchesAnyPrefix,
  FULL_RIGHTS,
  hasTokens,
  findTokenRights,
  toCertificateSubject,
  type KeyPrefixes,
  type Rights,
  type ConfiguredTokens,
} from './tokens.ts';

/** The rights that a permitted writer gets if no token is configured. The audit log shows `holder` as its name. */
const RIGHTS_WITHOUT_TOKENS: Rights = { ...FULL_RIGHTS, holder: 'nobody: there are no tokens' };

/** Error messages quote at most this many characters of a host name or a key. */
const MAX_QUOTED_HOST_LENGTH = 100;
const MAX_QUOTED_KEY_LENGTH = 80;

/**
 * Caches the common name of each socket's client certificate, because reading a certificate costs as much as handling
 * several requests.
 */
const commonNameCache = new WeakMap<TLSSocket, string | null>();

/** The three flags are read again for each request, because reloading the settings may change them. */
export interface ReadAccessOptions {
  /** Whether reads need a token. The flag has no effect if no token is configured. */
  readonly readsNeedToken: boolean;
  /** Whether the status pages need a token. The flag has no effect if no token is configured. */
  readonly statusNeedsToken: boolean;
  /** Whether reading `/metrics` needs a token. The flag has no effect if no token is configured. */
  readonly metricsNeedToken: boolean;
  /** The host names of this node, in addition to IP addresses and private names. The name `*` accepts every host. */
  readonly hostNames: readonly string[];
}

/** The access checks for reads. */
export interface ReadAccessChecks {
  /** Throws an HttpProblem if the client may not read this path. */
  readonly assertCanRead: (request: IncomingMessage, path: string) => void;
  /** Throws an HttpProblem if reads need a token and the client's token does not allow reading all keys. */
  readonly assertCanReadAllKeys: (request: IncomingMessage) => void;
  /** Returns whether the client may see the descriptions of the node's conditions, which can name keys. */
  readonly canSeeConditionDetails: (request: IncomingMessage) => boolean;
}

/** The access checks for writes and operator calls. */
export interface WriteAccessChecks {
  /**
   * Returns the prefixes of the keys that the client may write.
   *
   * @throws HttpProblem if the client may not write any key.
   */
  readonly authorizeWrite: (request: IncomingMessage) => KeyPrefixes;
  /**
   * Returns a string that distinguishes this writer from other writers, or an empty string if no token is configured.
   * The string may be the client's token, so it must not be logged.
   */
  readonly getCredential: (request: RequestHead) => string;
  /** Returns the name of the writer's token or certificate. Unlike the token, it can be the same on all nodes. */
  readonly getWriterName: (request: RequestHead) => string;
  /**
   * Returns the operator's name for the audit log.
   *
   * @throws HttpProblem if the client may not operate the node.
   */
  readonly authorizeOperator: (request: IncomingMessage) => string;
}

/**
 * Creates the access checks for reads.
 *
 * @param tokens The configured tokens. They are read again for each request, because a reload may change them.
 */
export function createReadAccessChecks(
  tokens: ConfiguredTokens,
  options: ReadAccessOptions,
): ReadAccessChecks {
  const isKnownHost = createHostCheck(options.hostNames);
  return {
    assertCanRead: (request, path) => {
      if (isClosedPath(path, options) && hasTokens(tokens)) {
        const rights = authenticate(request, tokens);
        if (!canReadPath(rights, request, path)) throw createInsufficientRightsProblem('read this path');
        return;
      }

      const { host, authorization } = request.headers;
      if (host === undefined || isKnownHost(host)) return;

      // An unknown host name may be a sign of DNS rebinding. Valid credentials rule that out, because a page of another
      // site cannot know a token.
      if (hasTokens(tokens) && authorization !== undefined) {
        // This call throws if the credentials are invalid.
        authenticate(request, tokens);
        return;
      }
      // Without an Authorization header, only a valid client certificate can excuse the unknown name.
      if (findClientRights(request, tokens) === null) throw createUnknownHostProblem(host);
    },

    assertCanReadAllKeys: (request) => {
      const needsToken = options.readsNeedToken && hasTokens(tokens);
      if (!needsToken) return;

      const rights = authenticate(request, tokens);
      // Only the empty prefix, which stands for all keys, matches the empty key.
      const canReadAllKeys = matchesAnyPrefix(rights.read, '');
      if (!canReadAllKeys) throw createInsufficientRightsProblem('read all keys');
    },

    canSeeConditionDetails: (request) => {
      const needsToken = options.readsNeedToken && hasTokens(tokens);
      if (!needsToken) return true;

      const rights = findClientRights(request, tokens);
      return rights !== null && canReadPath(rights, request, '/ready');
    },
  };
}

/**
 * Creates the access checks for writes and operator calls.
 *
 * @param tokens The configured tokens. They are read again for each request, because a reload may change them.
 */
export function createWriteAccessChecks(tokens: ConfiguredTokens): WriteAccessChecks {
  const authenticateWriter = (request: RequestHead): Rights => {
    // The marker below names a statement that tests replace to plant a bug (see gate/faults/byzantine/edits.ts).
    // mutation point: check-writer
    if (hasTokens(tokens)) return authenticate(request, tokens);
    assertCanWriteWithoutToken(request);
    return RIGHTS_WITHOUT_TOKENS;
  };

  return {
    authorizeWrite: (request) => {
      const writablePrefixes = authenticateWriter(request).write;
      if (writablePrefixes.length === 0) throw createInsufficientRightsProblem('write');
      return writablePrefixes;
    },

    getCredential: (request) => {
      if (!hasTokens(tokens)) return '';

      const bearerToken = findBearerToken(request);
      if (bearerToken !== null) return bearerToken;

      const commonName = findCertificateCommonName(request.socket as TLSSocket);
      return toCertificateSubject(commonName ?? '');
    },

    getWriterName: (request) => authenticateWriter(request).holder ?? '',

    authorizeOperator: (request) => {
      const rights = authenticateWriter(request);
      if (!rights.operate)
        throw createInsufficientRightsProblem('make administrative requests, which need the role "operate"');
      return rights.holder ?? 'unnamed';
    },
  };
}

/**
 * Throws an HttpProblem if the key starts with none of the prefixes that the client may write.
 *
 * @param writablePrefixes The result of `authorizeWrite`.
 */
export function assertKeyIsWritable(writablePrefixes: KeyPrefixes, key: string): void {
  if (matchesAnyPrefix(writablePrefixes, key)) return;

  const quotedKey = JSON.stringify(key.slice(0, MAX_QUOTED_KEY_LENGTH));
  throw createInsufficientRightsProblem(`write the key ${quotedKey}`);
}

function isClosedPath(path: string, options: ReadAccessOptions): boolean {
  if (path === '/metrics') return options.metricsNeedToken;
  return isStatusPath(path) ? options.statusNeedsToken : options.readsNeedToken;
}

/**
 * Returns the rights of the client's token or certificate.
 *
 * @throws HttpProblem `unauthorized` (401) if the client has no valid credentials.
 */
function authenticate(request: RequestHead, tokens: ConfiguredTokens): Rights {
  const rights = findClientRights(request, tokens);
  if (rights !== null) return rights;

  if (findBearerToken(request) === null) {
    throw new HttpProblem(
      'unauthorized',
      'This request needs an API token. Send the header "Authorization: Bearer <token>". ' +
        '`aethel token show` prints the token where the node runs.',
      {
        headers: { 'WWW-Authenticate': 'Bearer realm="aethel"' },
      },
    );
  }
  throw new HttpProblem(
    'unauthorized',
    'This node does not accept the bearer token. Check that the token is complete and has not been revoked.',
    {
      headers: { 'WWW-Authenticate': 'Bearer realm="aethel", error="invalid_token"' },
    },
  );
}

/**
 * Returns the rights of the client's token or certificate, or null if the client has no valid credentials. A token
 * takes precedence over a certificate.
 *
 * A browser sends its client certificate on behalf of any web page, including an attacker's page. The certificate is
 * therefore ignored if the request comes from an untrusted page.
 */
function findClientRights(request: RequestHead, tokens: ConfiguredTokens): Rights | null {
  const bearerToken = findBearerToken(request);
  if (bearerToken !== null) return findTokenRights(bearerToken, tokens);

  const commonName = findCertificateCommonName(request.socket as TLSSocket);
  if (commonName === null || isFromUntrustedPage(request)) return null;

  const certificateEntry = tokens.apiTokens?.get(toCertificateSubject(commonName));
  return certificateEntry?.rights ?? null;
}

/**
 * Returns the common name in the client's certificate. Returns null unless the configured certificate authority has
 * signed the certificate and the certificate has exactly one common name.
 */
function findCertificateCommonName(socket: TLSSocket): string | null {
  if (!socket.authorized) return null;

  if (!commonNameCache.has(socket)) {
    const certificate = socket.getPeerCertificate() as Partial<PeerCertificate> | null;
    // Node.js returns an array if the certificate has several common names.
    const commonName = certificate?.subject?.CN;
    commonNameCache.set(socket, typeof commonName === 'string' ? commonName : null);
  }
  return commonNameCache.get(socket) ?? null;
}

function findBearerToken({ headers }: RequestHead): string | null {
  const match = /^Bearer +(\S+) *$/i.exec(headers.authorization ?? '');
  return match?.[1] ?? null;
}

/** A node without a token lets every client write, except for the web pages of other sites. */
function assertCanWriteWithoutToken(request: RequestHead): void {
  if (!isFromUntrustedPage(request)) return;
  throw new HttpProblem(
    'forbidden',
    'Web pages of other sites may not write to this node. Set AETHEL_API_TOKEN and send it as a bearer token.',
  );
}

/**
 * Returns whether a browser has sent the request for a web page that this node has not served over loopback.
 *
 * Browsers send the Origin header with every write. Some browsers omit it in special cases, but then they send
 * Sec-Fetch-Site. Clients that are not browsers send neither header.
 */
function isFromUntrustedPage({ headers }: RequestHead): boolean {
  const { origin, host = '' } = headers;
  const fetchSite = headers['sec-fetch-site'];
  // The value `none` means that the user has made the request, for example by typing the URL.
  const isCrossOrigin = fetchSite !== undefined && fetchSite !== 'same-origin' && fetchSite !== 'none';
  if (isCrossOrigin) return true;

  return origin !== undefined && !isSameLoopbackOrigin(origin, host);
}

/**
 * Returns whether the page's origin is the host to which the request was sent, and that host is a loopback address.
 * Equal names alone are not enough, because after DNS rebinding both headers name the attacker's domain.
 */
function isSameLoopbackOrigin(origin: string, hostHeader: string): boolean {
  const originUrl = URL.parse(origin);
  if (originUrl === null) return false;
  if (originUrl.protocol !== 'http:' && originUrl.protocol !== 'https:') return false;

  // Parsing the Host header as a URL normalises its case and its default port.
  const requestedUrl = URL.parse(`${originUrl.protocol}//${hostHeader}`);
  if (requestedUrl?.host !== originUrl.host) return false;

  const hostWithoutBrackets = originUrl.hostname.replace(/^\[|\]$/g, '');
  return hostWithoutBrackets === 'localhost' || isLoopbackAddress(hostWithoutBrackets);
}

function createUnknownHostProblem(host: string): HttpProblem {
  const shownHost = host.slice(0, MAX_QUOTED_HOST_LENGTH);
  return new HttpProblem(
    'unknown-host',
    `This node does not know the host name ${shownHost}. If clients reach it under that name, add it to ` +
      'AETHEL_HTTP_NAMES.',
  );
}

function createInsufficientRightsProblem(deniedAction: string): HttpProblem {
  return new HttpProblem(
    'forbidden',
    `This token may not ${deniedAction}. Use a token that has this permission. \`aethel token list\` shows ` +
      'the roles of each token.',
    {
      headers: { 'WWW-Authenticate': 'Bearer realm="aethel", error="insufficient_scope"' },
    },
  );
}
