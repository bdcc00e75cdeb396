/** Finds the moment on the timeline that a violation is about. */
import type { Localized } from '../kernel/messages/message.ts';
import type { Timeline } from './timeline.ts';

/** @returns null where the message names no time, no write on the timeline and no node with a fault */
export function locate(what: Localized, timeline: Timeline): number | null {
  if (typeof what === 'string') return null;
  const { at, key, node } = what.params;
  if (typeof at === 'number') return at;
  const write = timeline.writes.find((one) => one.key === key);
  if (write !== undefined) return write.ackedAt;
  const band = timeline.bands.find(({ nodes }) => nodes.some((one) => one === node));
  return band?.from ?? null;
}
