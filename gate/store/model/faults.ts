/**
 * What the faults of a history mean for the store. Every excuse ends, most with the next recovery, so the end of a long
 * history is judged as strictly as its start. Times are on the history's clock, and may be infinite.
 */
import { dropsPacketsFrom } from 'aethel-chaos/plugin';
import { cutsLink, listExcusingFaults, mayAnyNodeHaveRestarted } from '../../fault-windows.ts';
import type { FaultWindow } from '../../fault-windows.ts';
import type { Write } from '../writes.ts';

/** For how long a member counts after SIGTERM, and while it is silent (docs/how-to/members.md). */
export type MemberTimes = Readonly<Record<'stoppedMs' | 'absenceMs', number>>;
const MEMBER_TIMES: MemberTimes = { stoppedMs: 30_000, absenceMs: Infinity };
/** It counts again once the others have heard it. */
const RETURN_MS = 15_000;
/** A recovery shows that a new member writes. The others may admit it a moment later. */
const ADMISSION_MS = 1_000;
/** Members remember each other's clocks for a while. */
const CLOCK_AFTERMATH_MS = 10_000;

/** From `at` on, the nodes have all that any of them had at `healedAt` (P2). */
export interface Recovery {
  readonly healedAt: number;
  readonly at: number;
}

export class Faults {
  readonly #nodes: readonly string[];
  readonly #windows: readonly FaultWindow[];
  readonly #recoveries: readonly Recovery[];
  readonly #destroying: readonly FaultWindow[];
  readonly #times: MemberTimes;
  readonly #clocks: readonly FaultWindow[];
  /** the last time at which all nodes lost their state before one recovery */
  readonly #allDestroyedAt: number;

  constructor(
    nodes: readonly string[],
    windows: readonly FaultWindow[],
    recoveries: readonly Recovery[],
    times = MEMBER_TIMES,
  ) {
    this.#times = times;
    this.#nodes = nodes;
    this.#windows = windows.toSorted((a, b) => a.begunAt - b.begunAt);
    this.#recoveries = recoveries;
    this.#destroying = this.#windows.filter(({ destroysState }) => destroysState);
    this.#clocks = windows.filter(({ spec }) => spec.kind === 'clock');
    const last = this.#destroying.findLast(
      ({ begunAt }) => this.#destroyedCount(begunAt, this.#recoveryAfter(begunAt)) >= nodes.length,
    );
    this.#allDestroyedAt = last?.begunAt ?? -Infinity;
  }

  /** Whether the cluster may have lost for good what this node had at some moment of this time. */
  mayLose({ node, invokedAt, endedAt }: Pick<Write, 'node' | 'invokedAt' | 'endedAt'>): boolean {
    return this.mayForget(node, invokedAt, endedAt, this.#safeAt(endedAt));
  }

  /** Whether all members that its `w` has asked for may have lost the write. */
  mayLoseCopies(write: Write): boolean {
    return this.#destroyedCount(write.invokedAt, this.#safeAt(write.endedAt)) >= this.needOf(write);
  }

  /** Whether the node may have lost, by `to`, what it had at some moment between `from` and `until`. */
  mayForget(node: string, from: number, until: number, to: number): boolean {
    return during(this.#destroying, from, to).some(({ nodes, spec, begunAt }) => {
      if (!nodes.includes(node)) return false;
      const copy = this.#windows.findLast(
        (one) => one.spec.kind === 'backup' && one.nodes.includes(node) && one.begunAt < begunAt,
      );
      return spec.kind !== 'restore' || copy?.isProven !== true || copy.begunAt <= until;
    });
  }

  /** For how long no fault was in force in this time, since the node last lost its state. */
  calmMs(node: string, from: number, to: number): number {
    let [calmMs, since] = [0, from];
    for (const { begunAt, goneAt, destroysState, nodes } of during(this.#windows, from, to)) {
      calmMs = destroysState && nodes.includes(node) ? 0 : calmMs + Math.max(0, begunAt - since);
      since = Math.max(since, goneAt);
    }
    return calmMs + Math.max(0, to - since);
  }

  /** @param node null: any */
  hasRestarted(node: string | null, from: number, to: number): boolean {
    const own = this.#windows.filter(({ nodes }) => node === null || nodes.includes(node));
    return mayAnyNodeHaveRestarted(own, from, to);
  }

  /** Whether a fault has hit the node itself, and not only its links. */
  isDisturbed(node: string, from: number, to: number): boolean {
    return during(listExcusingFaults(this.#windows, node, 'writes'), from, to).length > 0;
  }

  /** The last recovery before this time. Earlier faults excuse nothing. */
  recoveryBefore(at: number): number {
    return this.#recoveries.findLast((one) => one.at <= at)?.at ?? -Infinity;
  }

  /** By how much two readings of the nodes' clocks in this time may be wrong together. */
  clockErrorMs(from: number, to: number): number {
    return during(this.#clocks, from - CLOCK_AFTERMATH_MS, to).reduce((sum, { spec, begunAt, goneAt }) => {
      const driftMs = (Math.abs(Number(spec['driftPpm'])) * (Math.min(goneAt, to) - begunAt)) / 1e6;
      return sum + Math.abs(Number(spec['jumpMs'])) + driftMs;
    }, 0);
  }

  /** The fewest members that must have this write on disk. One that lost its state may not count until it recovers. */
  needOf({ call: { w = 1 }, invokedAt, endedAt }: Write): number {
    if (typeof w === 'number') return w;
    const { stoppedMs, absenceMs } = this.#times;
    // A fault that outlasts the absence time may leave each node with a majority of its own.
    const recent = during(this.#windows, invokedAt - RETURN_MS, endedAt);
    if (recent.some(({ begunAt, goneAt }) => begunAt + absenceMs <= Math.min(endedAt, goneAt))) return 1;
    const resting = this.#windows
      .filter(({ spec, begunAt, goneAt }) => isStop(spec) && begunAt + stoppedMs <= Math.min(endedAt, goneAt))
      .flatMap(({ nodes, goneAt }) => (goneAt + RETURN_MS >= invokedAt ? nodes : []));
    const gone =
      this.#destroyedCount(this.recoveryBefore(invokedAt - ADMISSION_MS), endedAt) + new Set(resting).size;
    const members = Math.max(1, this.#nodes.length - gone);
    return w === 'all' ? members : Math.floor(members / 2) + 1;
  }

  /** Whether its `w` has asked for every node. */
  isOnAll(write: Write): boolean {
    return write.call.w === 'all' && this.needOf(write) === this.#nodes.length;
  }

  /** The nodes that a write may have reached by this time, also through others. Only proven faults rule any out. */
  reachOf({ node, invokedAt }: Write, to: number): ReadonlySet<string> {
    const whole = this.#windows.filter(
      ({ isProven, completeAt, liftingAt }) => isProven && completeAt < invokedAt && liftingAt > to,
    );
    const down = whole.flatMap(({ effect, nodes }) => (['stopped', 'frozen'].includes(effect) ? nodes : []));
    const cuts = this.hasRestarted(null, invokedAt, to) ? [] : whole;
    const drops = (cut: FaultWindow, sender: string, receiver: string): boolean =>
      cut.spec.grudges !== undefined &&
      dropsPacketsFrom(cut.spec.grudges, receiver, sender) &&
      cutsLink(cut, sender, receiver, 'p2p') &&
      cutsLink(cut, sender, receiver, 'http');
    const reached = new Set([node]);
    for (const sender of reached)
      for (const receiver of this.#nodes)
        if (!down.includes(receiver) && !cuts.some((cut) => drops(cut, sender, receiver)))
          reached.add(receiver);
    return reached;
  }

  /** From when on the loss of a node's state cannot destroy what it had at this time. */
  #safeAt(at: number): number {
    // The others refuse a record from the future for an unknown time (ADR 8).
    const mayStay = this.#allDestroyedAt > at || during(this.#clocks, at, at).length > 0;
    return mayStay ? Infinity : this.#recoveryAfter(at);
  }

  /** When all nodes have what one of them had at this time, unless it has lost that. */
  #recoveryAfter(at: number): number {
    return this.#recoveries.find(({ healedAt }) => healedAt >= at)?.at ?? Infinity;
  }

  /** How many nodes have lost their state in this time. */
  #destroyedCount(from: number, to: number): number {
    return new Set(during(this.#destroying, from, to).flatMap(({ nodes }) => nodes)).size;
  }
}

function isStop(spec: FaultWindow['spec']): boolean {
  if (spec.kind === 'restart') return spec['how'] === 'sigterm';
  return ['stop', 'scale', 'upgrade', 'p2p-port-taken'].includes(spec.kind);
}

function during(windows: readonly FaultWindow[], from: number, to: number): readonly FaultWindow[] {
  return windows.filter(({ begunAt, goneAt }) => begunAt <= to && goneAt >= from);
}
