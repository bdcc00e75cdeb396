/**
 * Decides which paths a token may read if its rights are limited to certain key prefixes. The access checks in auth.ts
 * use this file when reads need a token.
 *
 * A path that this file does not mention needs the right to read all keys. For example, the event stream can reveal any
 * key. Listings and watches also need that right, unless the request limits them to a prefix that the token may read.
 */
import type { IncomingMessage } from 'node:http';
import { parseQueryParameters } from '../request/query.ts';
import { matchesAnyPrefix, type Rights } from './tokens.ts';

const STATE_PATH = '/api/lattice/state';
/** The path of a single key consists of this prefix and the percent-encoded key. */
const KEY_PATH_PREFIX = `${STATE_PATH}/`;
const ENTRY_PATH = '/api/lattice/entry';
const WATCH_PATH = '/api/lattice/watch';
/** The paths that describe the node and its members. They reveal no keys or values. */
const STATUS_PATHS: ReadonlySet<string> = new Set([
  '/api/lattice/nodes',
  '/api/lattice/p2p/identity',
  '/api/lattice/p2p/status',
]);
/** The paths that every role may read. */
const NODE_INFO_PATHS: ReadonlySet<string> = new Set([
  ...STATUS_PATHS,
  '/metrics',
  '/ready',
  '/api/lattice/log',
]);

/** Returns whether the path is one of the node's status pages, which by default need no token. */
export function isStatusPath(path: string): boolean {
  return STATUS_PATHS.has(path);
}

/**
 * Returns whether a client with these rights may make this read request.
 *
 * @param path The request's path without its query string.
 */
export function canReadPath(rights: Rights, request: IncomingMessage, path: string): boolean {
  const readablePrefixes = rights.read;
  // Every key begins with the empty prefix.
  const canReadAllKeys = readablePrefixes.includes('');
  if (canReadAllKeys) return true;

  // These requests are open to operators, and to every client that may read at least some keys.
  const revealsNoKeys = NODE_INFO_PATHS.has(path) || (path === STATE_PATH && isMerkleRootRequest(request));
  if (revealsNoKeys) return rights.operate || readablePrefixes.length > 0;

  if (path === STATE_PATH || path === WATCH_PATH) {
    const requestedPrefix = parseQueryParameters(request).get('prefix');
    return requestedPrefix !== undefined && matchesAnyPrefix(readablePrefixes, requestedPrefix);
  }

  if (path === ENTRY_PATH) {
    const key = parseQueryParameters(request).get('key') ?? '';
    return matchesAnyPrefix(readablePrefixes, key);
  }

  if (path.startsWith(KEY_PATH_PREFIX)) {
    const key = decodeURIComponent(path.slice(KEY_PATH_PREFIX.length));
    return matchesAnyPrefix(readablePrefixes, key);
  }

  return false;
}

/**
 * Returns whether a request to `STATE_PATH` is for the Merkle root (the hash of the whole state) rather than for a
 * listing of keys. A request for the root can have only two parameters: `wait` waits for a change of the root, and
 * `note` requests a signed statement of the root.
 */
function isMerkleRootRequest(request: IncomingMessage): boolean {
  const parameterNames = [...parseQueryParameters(request).keys()];
  return parameterNames.every((name) => name === 'wait' || name === 'note');
}
