/** A small schedule for tests: three nodes, and these steps. */
import type { Schedule, ScheduledStep } from '../../core/nemesis/schedule.ts';

export const NODES = ['node1', 'node2', 'node3'];

export function scheduleOf(steps: readonly ScheduledStep[]): Schedule {
  return { version: 1, seed: 7, nodes: NODES, settings: {}, claims: {}, exceptions: {}, steps };
}
