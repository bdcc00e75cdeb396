/**
 * The line that the gate prints for a finished scenario. It states two assertions with their times: `sync_mode` leaves
 * P2P when a fault takes P2P away and then returns, and the Merkle roots converge. Every time is the distance between
 * two operations of the history. If a scenario has several samples of a time, the line shows the slowest.
 */
import { LAB_EVENTS } from 'aethel-chaos/plugin';
import type { Op, ScenarioSummarizer, ScenarioSummary } from 'aethel-chaos/plugin';
import type { SyncMode } from '../node/protocol/events.ts';
import { OBSERVED } from './observations.ts';
import { Reachability } from './reachability.ts';
import type { Period } from './reachability.ts';
import { isBlurred } from './windows.ts';

/** A time in which faults leave a node without P2P. All times are on the history's clock. */
interface ExpectedFlip {
  readonly node: string;
  readonly mode: SyncMode;
  /** When the fault began to take effect. */
  readonly causedAt: number;
  /** From when, and until when, the node certainly had to be in this mode or on its way there. */
  readonly from: number;
  to: number;
}

export class LatticeSummarizer implements ScenarioSummarizer {
  readonly #nodes: readonly string[];
  readonly #reachability: Reachability;
  readonly #healTimes: number[] = [];
  readonly #equalRootsTimes: number[] = [];
  #lastOperationAt = 0;

  constructor(nodes: readonly string[]) {
    this.#nodes = nodes;
    this.#reachability = new Reachability(nodes);
  }

  add(op: Op): void {
    this.#reachability.add(op);
    this.#lastOperationAt = Math.max(this.#lastOperationAt, op.time);
    const mark = LAB_EVENTS.mark.is(op) ? op.value : null;
    if (mark === 'healed') this.#healTimes.push(op.time);
    if (mark === 'converged' || OBSERVED.rootsMet.is(op)) this.#equalRootsTimes.push(op.time);
  }

  summarize(from: number, to: number): ScenarioSummary {
    const periods = this.#reachability.periods(from, Math.min(to, this.#lastOperationAt));
    const modes = this.#summarizeModes(this.#nodes.flatMap((node) => findExpectedFlips(node, periods)));
    const roots = this.#summarizeRoots(from);
    return { text: `${modes.text}; ${roots.text}`, isAsExpected: modes.isAsExpected && roots.isAsExpected };
  }

  #summarizeModes(flips: readonly ExpectedFlip[]): ScenarioSummary {
    if (flips.length === 0) return { text: 'sync_mode not expected to flip', isAsExpected: true };

    const missed = flips.find((flip) => this.#isMissed(flip));
    if (missed !== undefined)
      return { text: `sync_mode of ${missed.node} did not become ${missed.mode}`, isAsExpected: false };

    const observed = flips.filter(
      (flip) => this.#getReportedAt(flip) >= flip.causedAt && this.#getReportedAt(flip) <= flip.to,
    );
    if (observed.length === 0) return { text: 'no flip of sync_mode measured', isAsExpected: true };

    const departures = Array.from(
      Map.groupBy(observed, ({ mode }) => mode),
      ([mode, samples]) => {
        const timesMs = samples.map((flip) => this.#getReportedAt(flip) - flip.causedAt);
        const remark = samples.some((flip) => this.#includesRestart(flip)) ? ' (with a restart)' : '';
        return `P2P → ${mode} in ${formatSlowest(timesMs)}${remark}`;
      },
    );
    const { text, isAsExpected } = this.#summarizeReturns(observed);
    return { text: `sync_mode ${departures.join(', ')}, ${text}`, isAsExpected };
  }

  /** A return counts from the last heal before it. A node that returns while other faults last gives no sample. */
  #summarizeReturns(flips: readonly ExpectedFlip[]): ScenarioSummary {
    const timesMs: number[] = [];
    for (const flip of flips) {
      const leftAt = this.#getReportedAt(flip);
      const backAt = this.#reachability.reportedAt(flip.node, 'P2P', leftAt);
      if (backAt === Infinity) return { text: `${flip.node} not back`, isAsExpected: false };
      const healedAt = this.#healTimes.findLast((at) => at >= leftAt && at <= backAt);
      if (healedAt !== undefined) timesMs.push(backAt - healedAt);
    }
    const text = timesMs.length === 0 ? 'back (time not measured)' : `back in ${formatSlowest(timesMs)}`;
    return { text, isAsExpected: true };
  }

  /** The lab compares the roots only after its checks of the recovery, so the roots may have been equal earlier. */
  #summarizeRoots(from: number): ScenarioSummary {
    const healedAt = this.#healTimes.findLast((at) => at >= from) ?? Infinity;
    const equalAt = this.#equalRootsTimes.find((at) => at >= healedAt);
    if (equalAt === undefined) return { text: 'equal Merkle roots not seen', isAsExpected: false };
    return { text: `Merkle roots equal after ${formatSlowest([equalAt - healedAt])}`, isAsExpected: true };
  }

  /** A node need not react to a fault that ends before the node's time limit. */
  #isMissed(flip: ExpectedFlip): boolean {
    const limitMs = this.#reachability.modeLimitMs(flip.node, flip.mode, flip.from);
    return this.#getReportedAt(flip) > flip.to && flip.to - flip.from > limitMs;
  }

  /** The time of such a flip is mostly that of the restart, and must not be mistaken for a slow failover. */
  #includesRestart(flip: ExpectedFlip): boolean {
    const faults = this.#reachability.faults.all.filter(({ effect }) => effect === 'restarted');
    return isBlurred(faults, flip.node, flip.causedAt, this.#getReportedAt(flip));
  }

  #getReportedAt({ node, mode, causedAt }: ExpectedFlip): number {
    return this.#reachability.reportedAt(node, mode, causedAt);
  }
}

/** Finds each change of the node's expected mode from P2P to another mode. During a change, no mode is expected. */
function findExpectedFlips(node: string, periods: readonly Period[]): readonly ExpectedFlip[] {
  const flips: ExpectedFlip[] = [];
  let p2pExpectedUntil: number | null = periods[0]?.from ?? null;
  for (const period of periods) {
    const mode = period.modeOf(node);
    const lastFlip = flips.at(-1);
    if (mode === 'P2P') {
      p2pExpectedUntil = period.to;
    } else if (mode !== null && p2pExpectedUntil !== null) {
      flips.push({ node, mode, causedAt: p2pExpectedUntil, from: period.from, to: period.to });
      p2pExpectedUntil = null;
    } else if (lastFlip?.mode === mode && lastFlip.to === period.from) {
      lastFlip.to = period.to;
    }
  }
  return flips;
}

function formatSlowest(timesMs: readonly number[]): string {
  const slowestMs = Math.max(...timesMs);
  return slowestMs < 100 ? `${Math.round(slowestMs)} ms` : `${(slowestMs / 1000).toFixed(1)} s`;
}
