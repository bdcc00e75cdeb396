/** The context that every group of routes receives, and the fallback handler of every path. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { RequestHandler } from 'express';
import type { LatticeApi, OperatorAction } from '../ports.ts';
import type { BackpressureOptions } from './backpressure.ts';
import type { ReplaysOptions } from './idempotency.ts';
import type { PagesOptions } from './pages.ts';
import type { ReaderCheck, WriterCheck } from './auth.ts';
import { HttpProblem } from '../errors.ts';

export interface RouteContext extends WriterCheck, ReaderCheck {
  readonly api: LatticeApi;
  readonly metricsText: () => Promise<string>;
  /** records an operator's action in the audit log */
  readonly audit: (
    request: IncomingMessage,
    by: string,
    action: OperatorAction['action'],
    detail?: Readonly<Record<string, unknown>>,
  ) => void;
  /** aborted when the server begins to close */
  readonly closing: AbortSignal;
  readonly limits: RouteLimits;
}

/** The limits of AppOptions. */
interface RouteLimits {
  readonly keyBytesMax: number;
  readonly valueBytesMax: number;
  readonly bodyBytesMax: number;
  readonly waitMaxMs: number;
  readonly parkedMax: number;
  readonly backpressure: BackpressureOptions;
  readonly pages: PagesOptions;
  readonly replays: ReplaysOptions;
  readonly streamsMax: number;
  readonly watchersMax: number;
  readonly streamBufferBytesMax: number;
  readonly streamHeartbeatMs: number;
}

/**
 * A route that does not use Express, so that requests can also reach it directly (short-way.ts).
 *
 * @param key decoded from the path; '' where the path has none
 */
export type PlainHandler = (
  request: IncomingMessage,
  response: ServerResponse,
  key: string,
) => Promise<void> | void;

/** The same route as an Express handler. */
export function mounted(handler: PlainHandler): RequestHandler {
  return (request, response) => handler(request, response, String(request.params['key'] ?? ''));
}

/** The last handler of a path: answers OPTIONS with the allowed methods, and any other method with 405. */
export function onlyMethods(allow: string): RequestHandler {
  return (request, response, next) => {
    if (request.method === 'OPTIONS') {
      response.set('Allow', `${allow}, OPTIONS`).status(204).end();
      return;
    }
    next(
      new HttpProblem('method-not-allowed', `This path does not support ${request.method}; use ${allow}.`, {
        headers: { Allow: `${allow}, OPTIONS` },
      }),
    );
  };
}
