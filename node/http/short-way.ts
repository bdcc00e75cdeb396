/**
 * Handles the hot routes on the raw request, before Express. Handlers, headers and problems are the same; a test sends
 * everything both ways. Requests that do not clearly match a hot route go through Express. Measured with a constant
 * answer and 64 connections on the reference machine: 33 k answers a second through Express, 53 k without it.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Logger } from '../ports.ts';
import type { KeyRoutes } from './key-routes.ts';
import type { MonitorRoutes } from './monitor-routes.ts';
import { answerFailure } from './problems.ts';
import type { PlainHandler } from './route-context.ts';

/** @returns false, without any effect, when the request must go through Express */
export type ShortWay = (request: IncomingMessage, response: ServerResponse) => boolean;

/** Throws a problem for a client that may not read this path. */
export type Guard = (request: IncomingMessage, path: string) => void;

type HotRoutes = KeyRoutes & MonitorRoutes;

export interface ShortWayModules {
  readonly routes: HotRoutes;
  readonly guard: Guard;
  readonly logger: Logger;
  /** requests that an extension handles; they must go through Express */
  readonly isExtensions: (request: IncomingMessage) => boolean;
}

const STATE = '/api/lattice/state';
const KEYS = `${STATE}/`;
const ENTRY = '/api/lattice/entry';
const STATUS = '/api/lattice/p2p/status';

export function shortWay({ routes, guard, logger, isExtensions }: ShortWayModules): ShortWay {
  return (request, response) => {
    const { method = '', url = '' } = request;
    const path = pathOf(url);
    const key = path?.startsWith(KEYS) ? keyOf(path) : '';
    if (path === null || key === null) return false;
    const handler = handlerOf(routes, method, path, key);
    if (handler === null || isExtensions(request)) return false;
    const fail = (error: unknown): void => {
      if (!answerFailure(logger, error, request, response)) response.destroy();
    };
    try {
      guard(request, path);
      const done = handler(request, response, key);
      if (done instanceof Promise) done.catch(fail);
    } catch (error) {
      fail(error);
    }
    return true;
  };
}

function handlerOf(routes: HotRoutes, method: string, path: string, key: string): PlainHandler | null {
  const isKey = key !== '';
  switch (method) {
    case 'GET':
      if (isKey) return routes.get;
      if (path === ENTRY) return routes.getEntry;
      if (path === '/ready') return routes.ready;
      return path === '/health' ? routes.health : path === STATUS ? routes.status : null;
    case 'PUT':
      return isKey ? routes.put : null;
    case 'DELETE':
      return isKey ? routes.remove : null;
    case 'POST':
      if (path === ENTRY) return routes.postEntry;
      return path === STATE ? routes.batch : null;
    default:
      return null;
  }
}

/** Null for URLs that need a real parser: the absolute form, or a fragment. */
function pathOf(url: string): string | null {
  if (url.charCodeAt(0) !== 0x2f || url.includes('#')) return null;
  const mark = url.indexOf('?');
  return mark < 0 ? url : url.slice(0, mark);
}

/** Null where Express must decide: no key, several segments, or broken encoding. */
function keyOf(path: string): string | null {
  const raw = path.slice(KEYS.length);
  if (raw === '' || raw.includes('/')) return null;
  if (!raw.includes('%')) return raw;
  try {
    return decodeURIComponent(raw);
  } catch {
    return null;
  }
}
