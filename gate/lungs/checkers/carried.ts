/**
 * P4: one lung is enough. While either lung connects two healthy nodes, directly or through others, a write that one of
 * them acknowledges becomes readable on the other within the limit. A write gets the time of a recovery if it must
 * be relayed, or while the cluster recovers. One that is under way when they are disconnected counts for nothing.
 *
 * A node that has lost its state must first fetch a store of any size. Until the recovery, only `limits` bounds that.
 * A node that was down when the writer was admitted refuses the writer until it gets that admission from a member.
 */
import { CallTracker, FAULT_EVENT, createFinding, LAB_EVENTS, requireCoverage } from 'aethel-chaos/plugin';
import type { Checker, CheckerState, Finding, Op, Violation } from 'aethel-chaos/plugin';
import { BUDGETS_MS } from '../../budgets.ts';
import { FACT_PREFIX } from '../../keys.ts';
import { Reachability } from '../../reachability.ts';
import type { ConnectivityPeriod } from '../../reachability.ts';
import { UnstarvedClock } from '../../unstarved-clock.ts';
import { writesOf } from '../../store/writes.ts';
import { isRefillingStore, mayLackAdmission } from '../../fault-windows.ts';
import { LATTICE_EVENTS } from '../../observations.ts';

export const carried: Checker = {
  name: 'carried',
  category: 'timing',
  claim: 'writes reach every node that either lung connects',
  promises: ['P2', 'P4'],
  begin: (nodes) => new Carried(nodes),
};

interface Fact {
  readonly key: string;
  readonly node: string;
  readonly invokedAt: number;
  readonly endedAt: number;
}

class Carried implements CheckerState {
  readonly #nodes: readonly string[];
  readonly #reachability: Reachability;
  readonly #clock = new UnstarvedClock();
  readonly #calls = new CallTracker();
  readonly #facts: Fact[] = [];
  /** by key, then by node: when the key became readable */
  readonly #seen = new Map<string, Map<string, number>>();
  /** Clients look for writes until the final reads begin, so this is the last line that tells of them. */
  #watchedUntil = 0;

  constructor(nodes: readonly string[]) {
    this.#nodes = nodes;
    this.#reachability = new Reachability(nodes);
  }

  add(op: Op): void {
    this.#reachability.add(op);
    this.#clock.add(op);
    for (const { key, node, invokedAt, endedAt, outcome } of writesOf(this.#calls.add(op)))
      if (outcome === 'ok' && key.startsWith(FACT_PREFIX))
        this.#facts.push({ key, node, invokedAt, endedAt });
    if (LATTICE_EVENTS.seen.is(op) || FAULT_EVENT.is(op) || LAB_EVENTS.limit.is(op))
      this.#watchedUntil = Math.max(this.#watchedUntil, op.time);
    if (LATTICE_EVENTS.seen.is(op))
      this.#seen.set(op.value, (this.#seen.get(op.value) ?? new Map<string, number>()).set(op.node, op.time));
  }

  evaluate(): Finding {
    const periods = this.#reachability.listPeriods(0, this.#watchedUntil);
    const { arrivalLimitMs, recoveryLimitMs } = this.#reachability;
    const windows = this.#reachability.faults.all;
    const violations: Violation[] = [];
    const counts = { arrived: 0, crossed: 0 };
    let isCutToBlame = false;
    for (const { key, node, invokedAt, endedAt } of this.#facts) {
      const later = periods.filter(({ to }) => to > invokedAt);
      for (const reader of later[0]?.listExpectedReaders(node) ?? []) {
        if (isRefillingStore(windows, reader, endedAt) || mayLackAdmission(windows, node, reader, endedAt))
          continue;
        const seenAt = this.#seen.get(key)?.get(reader) ?? Infinity;
        const parted = later.find(
          (one) => one.from >= seenAt || !one.listExpectedReaders(node).includes(reader),
        );
        const until = Math.min(seenAt, parted?.from ?? this.#watchedUntil);
        const waited = later.filter(({ from }) => from < until);
        const isRecovering =
          this.#clock.computeElapsedMs(this.#reachability.findLastHealTime(until), endedAt) < recoveryLimitMs;
        const isRelayed = waited.some((period) => !period.isLinked(node, reader));
        if (
          this.#clock.exceedsLimit(
            endedAt,
            until,
            isRecovering || isRelayed ? recoveryLimitMs : arrivalLimitMs,
          )
        ) {
          isCutToBlame ||= waited.some((period) => period.isCut(node, reader));
          violations.push({
            what: `${key} had not reached ${reader} after ${Math.round(until - endedAt)} ms`,
            at: endedAt,
            node: reader,
          });
        } else if (until === seenAt) {
          counts.arrived += 1;
          if (waited.every((period) => period.isCut(node, reader))) counts.crossed += 1;
        }
      }
    }
    const finding = createFinding(
      violations,
      `${counts.arrived} arrivals, ${counts.crossed} of them across a cut`,
    );
    const covered = requireCoverage(
      { ...finding, promises: counts.crossed > 0 || isCutToBlame ? ['P2', 'P4'] : ['P2'] },
      [counts.arrived > 0, 'no write reached another node'],
      [counts.crossed > 0 || !periods.some((period) => this.#mustCross(period)), 'no write crossed a cut'],
    );
    return this.#clock.annotateFinding(covered);
  }

  #mustCross(period: ConnectivityPeriod): boolean {
    return (
      period.to - period.from >= BUDGETS_MS.failover &&
      this.#nodes.some((node) =>
        period.listExpectedReaders(node).some((reader) => period.isCut(node, reader)),
      )
    );
  }
}
