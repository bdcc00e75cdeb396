/**
 * Turns a pair of faults into the steps of one round. The cluster does not recover between the two faults. The second
 * fault hits a node of one site, and the circumstance applies to its neighbour, the other node of that site.
 */
import type { PlannedStep, StepBody } from 'aethel-chaos/plugin';
import { pickOne, shuffle } from '../util/random.ts';
import { layoutOf, sidesOf } from '../ledger/layout.ts';
import { createCut } from '../scenarios/ledger.ts';
import { createLedgerSteps } from './state-faults.ts';
import type { FaultTarget, StateFault } from './state-faults.ts';

/**
 * - `healthy`: nothing else happens.
 * - `cut-off`: the neighbour runs, but reaches no other node during both faults.
 * - `minority`: the victim of the second fault and the shared witness are cut off from the rest, and pay alone.
 *   Then the victim changes sides, so that none of the nodes that it reaches has those payments.
 * - `stale`: the neighbour is down during both faults. When it returns, it and the victim of the second fault reach
 *   only each other for a while. This is the worst company for a node that has to recover.
 */
export const CIRCUMSTANCES = ['minority', 'stale', 'cut-off', 'healthy'] as const;
type Circumstance = (typeof CIRCUMSTANCES)[number];

export interface Pair {
  readonly first: StateFault;
  readonly second: StateFault;
  readonly circumstance: Circumstance;
}

interface Roles {
  readonly firstVictim: string;
  readonly secondVictim: string;
  readonly neighbour: string;
}

/** The cluster works for this long before the first fault, so that a neighbour or a backup misses several payments. */
const LEAD_MS = 2_500;
/** How long the second victim stays with nodes that lack its latest records. A refill takes part of that time. */
const MEETING_MS = { stale: 5_000, minority: 10_000 };
/** Separates steps in the schedule. A step waits for those before it, however long they really take. */
const GAP_MS = 50;

/** @param random 0 ≤ x < 1; it chooses the victims, and details such as the size of a clock's jump */
export function planPair(pair: Pair, nodes: readonly string[], random: () => number): readonly PlannedStep[] {
  const { first, second, circumstance } = pair;
  const { firstVictim, secondVictim, neighbour } = chooseRoles(pair, nodes, random);
  const runningNodes = nodes.filter((node) => circumstance !== 'stale' || node !== neighbour);
  const firstTarget: FaultTarget = { nodes, runningNodes, victim: firstVictim, random };
  const secondTarget: FaultTarget = { nodes, runningNodes, victim: secondVictim, random };

  const preparation = [...(first.prepare?.(firstTarget) ?? []), ...(second.prepare?.(secondTarget) ?? [])];
  const beginAt = 2 * GAP_MS;
  const firstAt = beginAt + LEAD_MS;
  // The lab cannot prove that a fault is in force on a machine that the second fault has stopped.
  const canOverlap = first.stops === 'nothing' && second.stops !== 'cluster' && firstVictim !== secondVictim;
  const cutAt = firstAt + (canOverlap ? first.holdMs / 2 : first.holdMs + GAP_MS);
  const secondAt = cutAt + GAP_MS;
  const secondEnd = secondAt + second.holdMs;
  const firstEnd = canOverlap ? Math.max(firstAt + first.holdMs, secondEnd + GAP_MS) : firstAt + first.holdMs;
  const endAt = Math.max(firstEnd, secondEnd) + GAP_MS;

  const steps = [
    ...schedule(preparation, 0, GAP_MS),
    ...schedule(first.createSteps(firstTarget), firstAt, firstEnd),
    ...schedule(second.createSteps(secondTarget), secondAt, secondEnd),
  ];
  if (circumstance === 'cut-off') steps.push(...schedule([createCut(nodes, [neighbour])], beginAt, endAt));
  if (circumstance === 'stale' || circumstance === 'minority') {
    const { shared } = layoutOf(nodes);
    const separation =
      circumstance === 'stale' ? createOutage(nodes, neighbour) : [createCut(nodes, [secondVictim, shared])];
    const meetingCut = createCut(nodes, circumstance === 'stale' ? [secondVictim, neighbour] : [shared]);
    const unstarvedMs = MEETING_MS[circumstance];
    const meetingEnd = endAt + unstarvedMs;
    steps.push(
      ...schedule(separation, beginAt, endAt),
      ...schedule([meetingCut], cutAt, meetingEnd + GAP_MS),
      ...schedule([{ action: 'wait', nodes: [neighbour], fields: { unstarvedMs } }], endAt, meetingEnd),
    );
  }
  return steps;
}

/** No site loses the records of two witnesses. That is the loss of a site, which needs `recover` and may lose money. */
function chooseRoles({ first, second }: Pair, nodes: readonly string[], random: () => number): Roles {
  const layout = layoutOf(nodes);
  const site = pickOne(Object.keys(layout.witnesses), random);
  const [ownNodes, otherNodes] = sidesOf(layout, site, nodes);
  const [secondVictim = '', neighbour = ''] = shuffle(ownNodes, random);

  const bothLoseRecords = first.losesRecords && second.losesRecords;
  const otherVictims = otherNodes.filter((node) => !bothLoseRecords || node !== layout.shared);
  const firstVictim = random() < 0.5 ? secondVictim : pickOne(otherVictims, random);
  return { firstVictim, secondVictim, neighbour };
}

function createOutage(nodes: readonly string[], node: string): readonly StepBody[] {
  return [
    { spec: { kind: 'kill', nodes: [node] } },
    ...createLedgerSteps('kill-ledger', { nodes, runningNodes: nodes }, [node]),
  ];
}

function schedule(steps: readonly StepBody[], fromMs: number, toMs: number): readonly PlannedStep[] {
  return steps.map((step) => ({ ...step, at: fromMs, holdMs: toMs - fromMs }));
}
