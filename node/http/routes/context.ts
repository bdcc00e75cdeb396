/**
 * Defines the context that app.ts passes to each router of the HTTP API, and creates the empty router from which each
 * file in this folder starts.
 */
import type { IncomingMessage } from 'node:http';
import { Router, type Response } from 'express';
import type { LatticeApi, OperatorAction } from '../../ports.ts';
import type { AdmissionControl } from '../admission/admission-control.ts';
import type { IdempotencyOptions } from './idempotency-cache.ts';
import type { ReadAccessChecks, WriteAccessChecks } from '../auth/auth.ts';
import type { ReportProblem } from '../middleware/problems.ts';

/** Everything that the routes need from the app, including the access checks. */
export interface RouteContext extends WriteAccessChecks, ReadAccessChecks {
  readonly api: LatticeApi;
  /** Limits the memory that clients can occupy. */
  readonly admission: AdmissionControl;
  /** Returns the node's metrics in the Prometheus text format. */
  readonly renderMetrics: () => Promise<string>;
  /** Returns whether the response goes to an authenticated member (another node of the cluster). */
  readonly isForMember: (response: Response) => boolean;
  /** Records an operator's action in the audit log. */
  readonly recordOperatorAction: (
    request: IncomingMessage,
    operatorName: string,
    action: OperatorAction['action'],
    detail?: Readonly<Record<string, unknown>>,
  ) => void;
  readonly reportProblem: ReportProblem;
  /** Aborted when the server begins to close. */
  readonly closingSignal: AbortSignal;
  /**
   * The store's incarnation: a random id that changes whenever the store loses records or is restored. Null means that
   * the store has never lost records.
   */
  readonly incarnation: string | null;
  readonly limits: RouteLimits;
}

/** The limits on single requests, with their defaults filled in. `AppOptions` in app.ts explains each limit. */
export interface RouteLimits {
  readonly maxKeyBytes: number;
  readonly maxValueBytes: number;
  readonly maxBodyBytes: number;
  readonly maxLongPollMs: number;
  readonly idempotency: IdempotencyOptions;
  readonly maxStreamBufferBytes: number;
  readonly streamHeartbeatMs: number;
}

/**
 * Creates a router that matches paths exactly: case matters, and so does a trailing slash. Otherwise a request for the
 * empty key, `/api/lattice/state/`, would match `/api/lattice/state`, which is the route of the whole state.
 */
export function createStrictRouter(): Router {
  return Router({ strict: true, caseSensitive: true });
}
