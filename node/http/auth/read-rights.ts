/**
 * What a token with limited rights may read, by path. Paths that are not listed here need the right to read all keys:
 * events, for example, can name any key. Listings and watches need that right too, unless they are limited to a prefix.
 */
import type { IncomingMessage } from 'node:http';
import { parametersOf } from '../request/query.ts';
import { covers, type Rights } from './tokens.ts';

const STATE = '/api/lattice/state';
const KEYS = `${STATE}/`;
const ENTRY = '/api/lattice/entry';
const WATCH = '/api/lattice/watch';
/** These paths reveal no keys. */
const ABOUT_THE_NODE: ReadonlySet<string> = new Set([
  '/metrics',
  '/ready',
  '/api/lattice/log',
  '/api/lattice/nodes',
  '/api/lattice/p2p/identity',
  '/api/lattice/p2p/status',
]);

/** @param path the request's, without its query */
export function mayRead({ read, operate }: Rights, request: IncomingMessage, path: string): boolean {
  if (read.includes('')) return true;
  if (ABOUT_THE_NODE.has(path) || (path === STATE && isForRoot(request))) return operate || read.length > 0;
  if (path === STATE || path === WATCH) {
    const prefix = parametersOf(request).get('prefix');
    return prefix !== undefined && covers(read, prefix);
  }
  if (path === ENTRY) return covers(read, parametersOf(request).get('key') ?? '');
  return path.startsWith(KEYS) && covers(read, decodeURIComponent(path.slice(KEYS.length)));
}

/** Every parameter but these two belongs to a listing. */
function isForRoot(request: IncomingMessage): boolean {
  return [...parametersOf(request).keys()].every((name) => name === 'wait' || name === 'note');
}
