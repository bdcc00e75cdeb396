/** The context that every group of routes receives, and the router that it starts from. */
import type { IncomingMessage } from 'node:http';
import { Router, type Response } from 'express';
import type { LatticeApi, OperatorAction } from '../../ports.ts';
import type { Admission } from '../admission/admission.ts';
import type { IdempotencyOptions } from './idempotency-cache.ts';
import type { ReaderCheck, WriterCheck } from '../auth/auth.ts';

/** What routes need from the app. */
export interface RouteContext extends WriterCheck, ReaderCheck {
  readonly api: LatticeApi;
  readonly admission: Admission;
  readonly metricsText: () => Promise<string>;
  /** whether this answer goes to a member */
  readonly isForMember: (response: Response) => boolean;
  /** records an operator's action in the audit log */
  readonly audit: (
    request: IncomingMessage,
    by: string,
    action: OperatorAction['action'],
    detail?: Readonly<Record<string, unknown>>,
  ) => void;
  /** aborted when the server begins to close */
  readonly closing: AbortSignal;
  /** of the store; null: it has never lost records */
  readonly incarnation: string | null;
  readonly limits: RouteLimits;
}

/** The limits of AppOptions. */
interface RouteLimits {
  readonly keyBytesMax: number;
  readonly valueBytesMax: number;
  readonly bodyBytesMax: number;
  readonly waitMaxMs: number;
  readonly idempotency: IdempotencyOptions;
  readonly streamBufferBytesMax: number;
  readonly streamHeartbeatMs: number;
}

/**
 * Paths are matched exactly: case-sensitively, and without an optional trailing slash. So no key can match the route of
 * the whole state.
 */
export function newRouter(): Router {
  return Router({ strict: true, caseSensitive: true });
}
