/**
 * The member whose request is being answered. It is stored on the response itself: a WeakMap would keep every response
 * until the next full garbage collection, 10 KB each.
 */
import type { Response } from 'express';
import type { NodeId } from '../../../protocol/ids.ts';
import type { Refusal } from './refusals.ts';

/** The authenticated sender of a request. */
export interface Asker {
  readonly member: NodeId;
  /**
   * Reads the body, as this member sent it.
   *
   * @param limitMs for the whole body to arrive
   */
  readonly readBody: (limitMs: number) => Promise<Uint8Array | Refusal>;
}

const ASKER = Symbol('asker');

interface Answering {
  [ASKER]?: Asker;
}

/** Call it once the request is authenticated. */
export function setAsker(response: Response & Answering, asker: Asker): void {
  response[ASKER] = asker;
}

/** @returns null for requests of non-members */
export function askerOf(response: Response & Answering): Asker | null {
  return response[ASKER] ?? null;
}
