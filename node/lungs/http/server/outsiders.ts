/** Refuses nodes that have the cluster key but are revoked or not admitted. Such nodes retry once a second. */
import type { Response } from 'express';
import type { Clock, LungSink } from '../../../ports.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { refuse } from './refusals.ts';

export interface OutsiderModules {
  readonly clock: Clock;
  readonly sink: LungSink;
  /** whether the operator has revoked this node or never admitted it; absent: there are no outsiders */
  readonly isOutsider?: (member: NodeId) => boolean;
}

/** Least time between two events about refused outsiders, ms. */
const TELL_EVERY_MS = 60_000;

/** @returns a function that says whether it has refused this member's request */
export function outsiderCheck({
  isOutsider,
  sink,
  clock,
}: OutsiderModules): (member: NodeId, response: Response) => boolean {
  let toldMs = -Infinity;
  return (member, response) => {
    if (isOutsider?.(member) !== true) return false;
    const now = clock.monotonicMs();
    if (now - toldMs > TELL_EVERY_MS) {
      toldMs = now;
      sink({ type: 'refused', peer: member, what: 'peer', reason: 'not_admitted' });
    }
    refuse(response, 'outsider');
    return true;
  };
}
