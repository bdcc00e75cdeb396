/** What the timeline of a report shows of the lattice. */
import type { Op } from '../core/history/op.ts';
import type { Lane, Visibility } from '../core/lane.ts';
import { BUDGETS_MS } from './budgets.ts';
import { FACT_PREFIX } from './keys.ts';
import { OBSERVED } from './observations.ts';
import { STORE } from './store/calls.ts';

export const MODE_LANE: Lane = {
  name: 'sync_mode',
  legend: {
    P2P: { colour: 'green', means: 'P2P' },
    HTTP: { colour: 'amber', means: 'HTTP' },
    NONE: { colour: 'red', means: 'NONE' },
    down: { colour: 'grey', means: 'does not answer' },
  },
  stateOf: (op) => (OBSERVED.status.is(op) ? op.value.mode : OBSERVED.unreachable.is(op) ? 'down' : null),
};

export const ROOT_LANE: Lane = {
  name: 'Merkle root',
  says: 'Nodes whose roots have the same colour have the same state.',
  legend: {},
  stateOf: (op) => (OBSERVED.root.is(op) ? op.value : OBSERVED.unreachable.is(op) ? '' : null),
};

export const VISIBILITY: Visibility = {
  budgetMs: BUDGETS_MS.gossip,
  keyWrittenBy: (call) =>
    STORE.write.is(call) && call.input.key.startsWith(FACT_PREFIX) ? call.input.key : null,
  keySeenIn: (op) => (OBSERVED.seen.is(op) ? op.value : null),
};

export function markOfForce(op: Op): string | null {
  if (!OBSERVED.force.is(op)) return null;
  return op.value === null ? 'automatic again' : `${op.value} forced`;
}
