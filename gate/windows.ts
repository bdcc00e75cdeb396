/** The faults of a history as time windows, and what each kind excuses. All checkers use these same rules. */
import { coversPort, FaultEffect, FAULT_EVENT, isCut, LAB_EVENTS } from 'aethel-chaos/plugin';
import type { FaultFacts, Op, InferOp } from 'aethel-chaos/plugin';

export interface FaultWindow extends Omit<FaultFacts, 'label'> {
  readonly id: number;
  readonly begunAt: number;
  /** in force everywhere; Infinity: never */
  readonly completeAt: number;
  /** from here on it may be lifted on some nodes; Infinity: never */
  readonly liftingAt: number;
  /** lifted, or started again; Infinity: never */
  readonly liftedAt: number;
  /** seen to be gone; Infinity: never */
  readonly goneAt: number;
  /** the first recovery since it began; Infinity: none */
  readonly recoveredAt: number;
  /** false: there is no proof that it was in force */
  readonly isProven: boolean;
}

export class FaultWindows {
  readonly #windows = new Map<number, FaultWindow>();

  get all(): readonly FaultWindow[] {
    return [...this.#windows.values()];
  }

  add(op: Op): void {
    if (LAB_EVENTS.mark.is(op) && op.value === 'recovered')
      for (const window of this.all.filter(({ recoveredAt }) => recoveredAt === Infinity))
        this.#windows.set(window.id, { ...window, recoveredAt: op.time });
    if (!FAULT_EVENT.is(op)) return;
    const [{ id, phase, spec, nodes, effect, destroysState }, at] = [op.value, op.time];
    const known = this.#windows.get(id) ?? {
      id,
      spec,
      nodes,
      effect,
      destroysState,
      begunAt: at,
      completeAt: Infinity,
      liftingAt: Infinity,
      liftedAt: Infinity,
      goneAt: Infinity,
      recoveredAt: Infinity,
      isProven: true,
    };
    this.#windows.set(id, { ...known, ...timesOf(phase, at, known) });
  }
}

function timesOf(
  phase: InferOp<typeof FAULT_EVENT>['value']['phase'],
  at: number,
  { liftingAt }: FaultWindow,
): Partial<FaultWindow> {
  switch (phase) {
    case 'begun':
      return { begunAt: at };
    case 'complete':
      return { completeAt: at };
    case 'lifting':
      return { liftingAt: at };
    case 'unproven':
      return { isProven: false };
    case 'lifted':
      return { liftingAt: Math.min(liftingAt, at), liftedAt: at };
    case 'gone':
      return { goneAt: at };
  }
}

/** Effects during which a node may not answer. */
const DOWN: readonly FaultEffect[] = ['stopped', 'frozen', 'restarted'];

/** It is unknown over which lung the node can be reached. */
export function isBlurred(windows: readonly FaultWindow[], node: string, from: number, to: number): boolean {
  return excuses(windows, node, 'reads').some(({ begunAt, goneAt }) => begunAt <= to && goneAt >= from);
}

/** An unproven fault was active: nothing can be expected of any node. */
export function isAnythingUnproven(windows: readonly FaultWindow[], at: number): boolean {
  return windows.some(({ isProven, begunAt, goneAt }) => !isProven && begunAt <= at && goneAt >= at);
}

/** A node may have restarted in this time. Its cuts have gaps until its new network namespace has its rules. */
export function isAnythingStarted(windows: readonly FaultWindow[], from: number, to: number): boolean {
  return windows.some(
    ({ effect, begunAt, goneAt }) =>
      ['stopped', 'restarted'].includes(effect) && begunAt <= to && goneAt >= from,
  );
}

/** The faults that excuse a node for failing or delaying such operations. */
export function excuses(
  windows: readonly FaultWindow[],
  node: string,
  operations: 'reads' | 'writes',
): readonly FaultWindow[] {
  const effects: readonly FaultEffect[] = [
    ...DOWN,
    'blurred',
    ...(operations === 'reads' ? [] : ['no-writes' as const]),
  ];
  const own = windows.filter(({ effect, nodes }) => effects.includes(effect) && nodes.includes(node));
  // A wiped node has a new identity. It takes no writes before its admission arrives, which a cut may hold back.
  return own.map((window) =>
    operations === 'writes' && window.spec.kind === 'wipe'
      ? { ...window, goneAt: Math.max(window.goneAt, window.recoveredAt) }
      : window,
  );
}

/**
 * A node that has lost its store responds with 503 until members have refilled it (docs/how-to/recover.md).
 * @returns the times after such a loss in which other faults kept the node from most members
 */
export function findRefillDelays(
  windows: readonly FaultWindow[],
  node: string,
): readonly Pick<FaultWindow, 'begunAt' | 'goneAt'>[] {
  const losses = windows.filter(({ destroysState, nodes }) => destroysState && nodes.includes(node));
  const obstacles = windows.filter(
    ({ spec, effect, nodes }) =>
      spec.isolated?.includes(node) === true || (effect === 'stopped' && nodes.length > 1),
  );
  return losses.flatMap((loss) =>
    obstacles
      .filter(({ begunAt, goneAt }) => begunAt <= loss.recoveredAt && goneAt >= loss.begunAt)
      .map(({ goneAt }) => ({ begunAt: loss.begunAt, goneAt })),
  );
}

/** Whether the node has lost its state, and the cluster has not recovered since. */
export function isFetching(windows: readonly FaultWindow[], node: string, at: number): boolean {
  return windows.some(
    ({ destroysState, nodes, begunAt, recoveredAt }) =>
      destroysState && nodes.includes(node) && begunAt <= at && at < recoveredAt,
  );
}

/**
 * A wiped node has a new identity, whose admission the operator sends to the nodes that run. A node that was down then
 * refuses the newcomer until another member passes the admission on, at the latest in the next recovery.
 */
export function mayBeStrangers(windows: readonly FaultWindow[], a: string, b: string, at: number): boolean {
  const wasDownDuring = (node: string, wipe: FaultWindow): boolean =>
    windows.some(
      ({ effect, nodes, begunAt, goneAt }) =>
        DOWN.includes(effect) && nodes.includes(node) && begunAt <= wipe.goneAt && goneAt >= wipe.liftedAt,
    );
  return windows
    .filter(({ spec, begunAt, recoveredAt }) => spec.kind === 'wipe' && begunAt <= at && at < recoveredAt)
    .some(
      (wipe) =>
        (wipe.nodes.includes(a) && wasDownDuring(b, wipe)) ||
        (wipe.nodes.includes(b) && wasDownDuring(a, wipe)),
    );
}

/** Whether one node can reach the other over this lung at this time; null: unknown. */
export function isReachable(
  windows: readonly FaultWindow[],
  from: string,
  to: string,
  lung: 'p2p' | 'http',
  at: number,
): boolean | null {
  const on = windows.filter(({ begunAt, goneAt }) => begunAt <= at && goneAt >= at);
  const isWhole = ({ completeAt, liftingAt }: FaultWindow): boolean => completeAt <= at && liftingAt > at;
  const cuts = on.filter((window) => cutsLink(window, from, to, lung) && window.liftedAt > at);
  // A stopped or frozen node is silent until the fault is lifted; a restarting node may answer at any time.
  const stops = on.filter(
    ({ effect, nodes }) => ['stopped', 'frozen'].includes(effect) && nodes.includes(to),
  );
  if (cuts.some(isWhole) || stops.some(isWhole)) return false;
  return cuts.length > 0 || isBlurred(windows, to, at, at) ? null : true;
}

/** Whether this is a partition that cuts the two nodes apart on this lung. */
export function cutsLink({ spec }: FaultWindow, a: string, b: string, lung: 'p2p' | 'http'): boolean {
  if (spec.grudges === undefined) return false;
  return coversPort(spec, lung) && isCut(spec.grudges, a, b);
}
