/**
 * What the faults in force leave possible: which mode each node should report, and between which nodes writes must
 * still travel. Checkers ask about the past; the workload `lungs` asks about now, to know what to wait for.
 */
import type { SyncMode } from '../../node/protocol/events.ts';
import { cutsLink, excuses, FaultWindows, isAnythingUnproven, isBlurred, isReachable } from './windows.ts';
import type { FaultWindow } from './windows.ts';
import { LAB, split } from '../plugin.ts';
import type { Op, OpOf } from '../plugin.ts';
import { limitMs } from './budgets.ts';
import type { Lung } from './cluster/lungs.ts';
import { OBSERVED } from './observations.ts';

export interface Situation {
  /** P2P if it reaches a node over P2P, else HTTP if it reaches one over HTTP, else NONE; null: unknown */
  modeOf(node: string): SyncMode | null;
  /** The other nodes that its writes must reach, directly or through others. */
  readersOf(node: string): readonly string[];
  /** Whether at least one lung between the two is cut. */
  isCut(a: string, b: string): boolean;
  /** Whether cuts separate it from all others on both lungs. */
  isIsolated(node: string): boolean;
  isReachable(a: string, b: string, lung: Lung): boolean;
}

/** A time in which no fault begins or ends, on the history's clock. */
export interface Period extends Situation {
  readonly from: number;
  readonly to: number;
}

const LUNGS = ['p2p', 'http'] as const;

export class Reachability {
  readonly #nodes: readonly string[];
  readonly #faults = new FaultWindows();
  readonly #forces: OpOf<typeof OBSERVED.force>[] = [];
  #backend = '';

  constructor(nodes: readonly string[], backend = '') {
    this.#nodes = nodes;
    this.#backend = backend;
  }

  add(op: Op): void {
    this.#faults.add(op);
    if (OBSERVED.force.is(op)) this.#forces.push(op);
    if (LAB.run.is(op)) this.#backend = op.value.backend;
  }

  get isSimulated(): boolean {
    return this.#backend === 'simulated';
  }

  /** How long a node may take to report this mode. NONE has no budget, and P2P waits up to 5 s after it has flapped. */
  modeLimitMs(mode: SyncMode): number {
    return mode === 'P2P'
      ? Math.max(limitMs('recovery', this.#backend), 10_000)
      : Math.max(limitMs('failover', this.#backend), 2_500);
  }

  /** How long a write may take to a reader. Its budget is for a direct link, but it may have to be relayed. */
  get arrivalLimitMs(): number {
    return Math.max(limitMs('unseen', this.#backend), 5_000);
  }

  /** How long it may take between nodes that were apart, from their reconnection. At least `arrivalLimitMs`. */
  get recoveryLimitMs(): number {
    return Math.max(limitMs('recovery', this.#backend), this.arrivalLimitMs);
  }

  periods(from: number, to: number): readonly Period[] {
    const windows = this.#windows();
    const changes = [
      ...windows.flatMap((one) => [one.begunAt, one.completeAt, one.liftingAt, one.liftedAt, one.goneAt]),
      ...this.#forces.map(({ time }) => time),
    ];
    const starts = [...new Set([from, ...changes])]
      .filter((at) => at >= from && at < to)
      .sort((a, b) => a - b);
    return starts.map((start, i) => {
      const end = starts[i + 1] ?? to;
      return { from: start, to: end, ...this.at((start + end) / 2, windows) };
    });
  }

  at(time: number, all = this.#windows()): Situation {
    const windows = all.filter(({ begunAt, goneAt }) => begunAt <= time && goneAt >= time);
    const isUnknown = isAnythingUnproven(windows, time);
    const lungsOf = (node: string): readonly Lung[] => {
      const forced =
        this.#forces.findLast((force) => force.node === node && force.time <= time)?.value ?? null;
      return LUNGS.filter((lung) => forced === null || forced.toLowerCase() === lung);
    };
    const modeOf = (node: string): SyncMode | null => {
      if (isUnknown || isBlurred(windows, node, time, time)) return null;
      const others = this.#nodes.filter((other) => other !== node);
      for (const lung of lungsOf(node)) {
        const answers = others.map((other) => isReachable(windows, node, other, lung, time));
        if (answers.includes(true)) return lung === 'p2p' ? 'P2P' : 'HTTP';
        if (answers.includes(null)) return null;
      }
      return 'NONE';
    };
    const healthy = this.#nodes.filter((node) => !isUnknown && excuses(windows, node, 'writes').length === 0);
    const isLinked = (a: string, b: string): boolean =>
      lungsOf(a).some((lung) => lungsOf(b).includes(lung) && isReachable(windows, a, b, lung, time) === true);
    const readers = new Map(healthy.map((node) => [node, connectedTo(node, healthy, isLinked)]));
    const whole = windows.filter(({ completeAt, liftingAt }) => completeAt <= time && liftingAt > time);
    const isCut = (a: string, b: string, lung: Lung): boolean =>
      whole.some((one) => cutsLink(one, a, b, lung));
    return {
      modeOf,
      readersOf: (node) => readers.get(node) ?? [],
      isCut: (a, b) => LUNGS.some((lung) => isCut(a, b, lung)),
      isIsolated: (node) =>
        this.#nodes.every((other) => other === node || LUNGS.every((lung) => isCut(node, other, lung))),
      isReachable: (a, b, lung) => isReachable(windows, a, b, lung, time) === true,
    };
  }

  /** A taken P2P port counts as a restart, and as a cut of P2P. */
  #windows(): readonly FaultWindow[] {
    return this.#faults.all.flatMap((window): readonly FaultWindow[] => {
      if (window.spec.kind !== 'p2p-port-taken') return [window];
      const { nodes, completeAt } = window;
      const grudges = split(this.#nodes, [this.#nodes.filter((node) => !nodes.includes(node))]);
      return [
        { ...window, liftingAt: completeAt, liftedAt: completeAt, goneAt: completeAt },
        { ...window, nodes: [], spec: { kind: 'partition', grudges, ports: ['p2p'], how: 'reset' } },
      ];
    });
  }
}

function connectedTo(
  start: string,
  nodes: readonly string[],
  isLinked: (a: string, b: string) => boolean,
): readonly string[] {
  const found = new Set([start]);
  for (const node of found)
    for (const other of nodes) if (!found.has(other) && isLinked(node, other)) found.add(other);
  return [...found].slice(1);
}
