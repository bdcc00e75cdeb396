/** What the faults of a history mean for the store. Times are on the history's clock, and may be infinite. */
import { cutsLink, excuses, isAnythingStarted } from '../../windows.ts';
import type { FaultWindow } from '../../windows.ts';
import { holdsGrudge } from '../../../plugin.ts';
import type { Write } from '../writes.ts';

/** For how long a member counts after SIGTERM, and while it is silent (docs/how-to/members.md). */
export type MemberTimes = Readonly<Record<'stoppedMs' | 'absenceMs', number>>;
const MEMBER_TIMES: MemberTimes = { stoppedMs: 30_000, absenceMs: Infinity };
/** It counts again once the others have heard it. */
const RETURN_MS = 15_000;

export class Faults {
  readonly #nodes: readonly string[];
  readonly #windows: readonly FaultWindow[];
  readonly #destroying: readonly FaultWindow[];
  readonly #times: MemberTimes;

  constructor(nodes: readonly string[], windows: readonly FaultWindow[], times = MEMBER_TIMES) {
    this.#times = times;
    this.#nodes = nodes;
    this.#windows = windows;
    this.#destroying = windows.filter(({ destroysState }) => destroysState);
  }

  /** When the last fault was gone. */
  get endedAt(): number {
    return Math.max(0, ...this.#windows.map(({ goneAt }) => goneAt));
  }

  /** Whether the node may have lost, by `to`, what it had at some moment between `from` and `until`. */
  mayForget(node: string, from: number, until: number, to: number): boolean {
    return during(this.#destroying, from, to).some(({ nodes, spec, begunAt }) => {
      if (!nodes.includes(node)) return false;
      const copies = this.#windows.filter(
        (copy) => copy.spec.kind === 'backup' && copy.nodes.includes(node) && copy.begunAt < begunAt,
      );
      const copy = copies.toSorted((a, b) => a.begunAt - b.begunAt).at(-1);
      return spec.kind !== 'restore' || copy?.isProven !== true || copy.begunAt <= until;
    });
  }

  /** How many nodes have lost their state in this time. */
  destroyedCount(from: number, to: number): number {
    return new Set(during(this.#destroying, from, to).flatMap(({ nodes }) => nodes)).size;
  }

  /** @param node null: any */
  hasRestarted(node: string | null, from: number, to: number): boolean {
    const own = this.#windows.filter(({ nodes }) => node === null || nodes.includes(node));
    return isAnythingStarted(own, from, to);
  }

  /** Whether a fault has hit the node itself, and not only its links. */
  isDisturbed(node: string, from: number, to: number): boolean {
    return during(excuses(this.#windows, node, 'writes'), from, to).length > 0;
  }

  hasWrongClock(from: number, to: number): boolean {
    return during(this.#windows, from, to).some(({ spec }) => spec.kind === 'clock');
  }

  /** The fewest members that must have this write on disk. An operator may have removed those without a state. */
  needOf({ call: { w }, invokedAt, endedAt }: Write): number {
    const { stoppedMs, absenceMs } = this.#times;
    // A fault that outlasts the absence time may leave each node with a majority of its own.
    const recent = during(this.#windows, invokedAt - RETURN_MS, endedAt);
    if (recent.some(({ begunAt, goneAt }) => begunAt + absenceMs <= Math.min(endedAt, goneAt))) return 1;
    const resting = this.#windows
      .filter(({ spec, begunAt, goneAt }) => isStop(spec) && begunAt + stoppedMs <= Math.min(endedAt, goneAt))
      .flatMap(({ nodes, goneAt }) => (goneAt + RETURN_MS >= invokedAt ? nodes : []));
    const gone = this.destroyedCount(-Infinity, endedAt) + new Set(resting).size;
    const members = Math.max(1, this.#nodes.length - gone);
    return w === undefined ? 1 : w === 'all' ? members : Math.floor(members / 2) + 1;
  }

  /** Whether its `w` has asked for every node. */
  isOnAll(write: Write): boolean {
    return this.needOf(write) === this.#nodes.length;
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
      holdsGrudge(cut.spec.grudges, receiver, sender) &&
      cutsLink(cut, sender, receiver, 'p2p') &&
      cutsLink(cut, sender, receiver, 'http');
    const reached = new Set([node]);
    for (const sender of reached)
      for (const receiver of this.#nodes)
        if (!down.includes(receiver) && !cuts.some((cut) => drops(cut, sender, receiver)))
          reached.add(receiver);
    return reached;
  }
}

function isStop(spec: FaultWindow['spec']): boolean {
  if (spec.kind === 'restart') return spec['how'] === 'sigterm';
  return ['stop', 'scale', 'upgrade', 'p2p-port-taken'].includes(spec.kind);
}

function during(windows: readonly FaultWindow[], from: number, to: number): readonly FaultWindow[] {
  return windows.filter(({ begunAt, goneAt }) => begunAt <= to && goneAt >= from);
}
