/** Determines who checks the condition of a write: a majority of the members (ADR 99), or only this node. */
import { hash } from 'node:crypto';
import { HttpProblem } from '../../errors.ts';
import type { RequestHead } from '../request/head.ts';
import type { Precondition, WriteEntry } from '../../protocol/inputs-effects.ts';
import { WRITE_ID_LENGTH } from '../../protocol/votes.ts';
import type { RouteContext } from './context.ts';
import { parseIdempotencyKey } from './idempotency-cache.ts';

export type ConditionScope = 'majority' | 'local';

/**
 * Parses the header `Aethel-Condition`. It is not a query parameter, because nodes of release 3.0 would refuse that.
 *
 * @throws HttpProblem if the header has another value.
 */
export function parseConditionScope({ headers }: RequestHead): ConditionScope {
  const scope = String(headers['aethel-condition'] ?? 'majority').toLowerCase();
  if (scope === 'majority' || scope === 'local') return scope;
  throw new HttpProblem('bad-request', 'Aethel-Condition: must be majority or local.');
}

/** Returns the precondition with the client's choice of who checks it. */
export function addConditionScope(
  { getWriterName }: Pick<RouteContext, 'getWriterName'>,
  request: RequestHead,
  entry: WriteEntry,
  precondition: Precondition,
): Precondition {
  // mutation point: decide-condition
  if (parseConditionScope(request) === 'local') return precondition;

  const idempotencyKey = parseIdempotencyKey(request);
  if (idempotencyKey === null) return { ...precondition, majority: { writeId: null } };

  // Every node must compute the same id for a retry, whichever route and query the retry uses.
  const { key, value, ttlMs, expiresAt } = entry;
  const { ifMatch, ifNoneMatch } = precondition;
  const identity = [
    getWriterName(request),
    idempotencyKey,
    key,
    value,
    ttlMs,
    expiresAt,
    ifMatch,
    ifNoneMatch,
  ];
  const writeId = hash('sha256', JSON.stringify(identity), 'base64url').slice(0, WRITE_ID_LENGTH);
  return { ...precondition, majority: { writeId } };
}
