/**
 * What the faults in force leave possible: which mode each node should report, and between which nodes writes must
 * still travel. Checkers ask about the past; the workload `lungs` asks about now, to know what to wait for.
 */
import { LAB_EVENTS, splitNodes } from 'aethel-chaos/plugin';
import type { Op, InferOp } from 'aethel-chaos/plugin';
import type { SyncMode } from '../node/protocol/events.ts';
import {
  cutsLink,
  excuses,
  FaultWindows,
  isAnythingUnproven,
  isBlurred,
  isFetching,
  isReachable,
  mayBeStrangers,
} from './windows.ts';
import type { FaultWindow } from './windows.ts';
import { BUDGETS_MS, limitMs } from './budgets.ts';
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
  /** Whether a lung that both may use joins the two directly. */
  isLinked(a: string, b: string): boolean;
}

/** A time in which no fault begins or ends, on the history's clock. */
export interface Period extends Situation {
  readonly from: number;
  readonly to: number;
}

const LUNGS = ['p2p', 'http'] as const;
/** P2P must work for `firstMs` before the mode returns to it. Each flap doubles that (DESIGN, section 4). */
const DAMPING = { firstMs: 300, longestMs: 5_000 };
/** A node that loses P2P within 5 s of its return has flapped. The lab sees both moments late. */
const FLAP_MS = 6_000;

export class Reachability {
  readonly faults = new FaultWindows();
  readonly #nodes: readonly string[];
  readonly #forces: InferOp<typeof OBSERVED.force>[] = [];
  /** by node: each change of its mode, and how often in a row it had flapped by then */
  readonly #modes = new Map<string, { at: number; mode: SyncMode; flaps: number }[]>();
  #backend = '';

  constructor(nodes: readonly string[], backend = '') {
    this.#nodes = nodes;
    this.#backend = backend;
  }

  add(op: Op): void {
    this.faults.add(op);
    if (OBSERVED.force.is(op)) this.#forces.push(op);
    if (OBSERVED.status.is(op)) this.#noteMode(op);
    if (LAB_EVENTS.run.is(op)) this.#backend = op.value.backend;
  }

  get isSimulated(): boolean {
    return this.#backend === 'simulated';
  }

  /** The longest time that passes for this budget, on the unstarved clock. */
  limitMs(budgetMs: number): number {
    return limitMs(budgetMs, this.#backend, this.#nodes.length);
  }

  /** How long a node may take to report this mode. NONE has no budget, and takes a simulated node up to 2.5 s. */
  modeLimitMs(node: string, mode: SyncMode, at: number): number {
    return mode === 'P2P'
      ? this.recoveryLimitMs + this.dampingMs(node, at)
      : Math.max(this.limitMs(BUDGETS_MS.failover), 2_500);
  }

  /** How long a write may take over a direct link. The floor is for the simulator, whose faults may overlap. */
  get arrivalLimitMs(): number {
    return Math.max(this.limitMs(BUDGETS_MS.unseen), 3_000);
  }

  /** How long it may take if it is relayed, or while the cluster recovers. */
  get recoveryLimitMs(): number {
    return Math.max(this.limitMs(BUDGETS_MS.recovery), 5_000);
  }

  /** Whether a fault excuses the node for refusing writes at this time. */
  mayRefuse(node: string, at: number): boolean {
    return excuses(this.#windows(), node, 'writes').some(
      ({ begunAt, goneAt }) => begunAt <= at && at <= goneAt,
    );
  }

  /** The last moment until then at which a fault was being healed; -Infinity: none. */
  healedAt(until: number): number {
    const healed = this.#windows().filter(({ liftingAt }) => liftingAt <= until);
    return Math.min(until, Math.max(...healed.map(({ goneAt }) => goneAt)));
  }

  /** How much longer than usual this node waits before it returns to P2P, because it has flapped. */
  dampingMs(node: string, at: number): number {
    const flaps = this.#modes.get(node)?.findLast((change) => change.at <= at)?.flaps ?? 0;
    return Math.min(DAMPING.longestMs, DAMPING.firstMs * 2 ** flaps) - DAMPING.firstMs;
  }

  /** When the node first reported this mode, from this time on; Infinity: never. */
  reportedAt(node: string, mode: SyncMode, from: number): number {
    const changes = this.#modes.get(node) ?? [];
    return (
      changes.find((one, i) => one.mode === mode && (changes[i + 1]?.at ?? Infinity) > from)?.at ?? Infinity
    );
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
    const hasRevocation = all.some(({ spec, begunAt }) => spec.kind === 'revocation' && begunAt <= time);
    const lungsOf = (node: string): readonly Lung[] => {
      const forced =
        this.#forces.findLast((force) => force.node === node && force.time <= time)?.value ?? null;
      return LUNGS.filter((lung) => forced === null || forced.toLowerCase() === lung);
    };
    const modeOf = (node: string): SyncMode | null => {
      if (isUnknown || isBlurred(windows, node, time, time)) return null;
      // A node without the member list cannot know that a member is revoked, and no cut separates it from that member.
      const mayHearRevoked = isFetching(all, node, time) && hasRevocation;
      const others = this.#nodes.filter((other) => other !== node);
      for (const lung of lungsOf(node)) {
        const answers = others.map((other) => {
          const hasRoute = isReachable(windows, node, other, lung, time);
          return hasRoute === true && mayBeStrangers(all, node, other, time) ? null : hasRoute;
        });
        if (answers.includes(true)) return lung === 'p2p' ? 'P2P' : 'HTTP';
        if (answers.includes(null) || mayHearRevoked) return null;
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
      isLinked,
      readersOf: (node) => readers.get(node) ?? [],
      isCut: (a, b) => LUNGS.some((lung) => isCut(a, b, lung)),
      isIsolated: (node) =>
        this.#nodes.every((other) => other === node || LUNGS.every((lung) => isCut(node, other, lung))),
      isReachable: (a, b, lung) => isReachable(windows, a, b, lung, time) === true,
    };
  }

  #noteMode({ node, time: at, value: { mode } }: InferOp<typeof OBSERVED.status>): void {
    const changes = this.#modes.get(node) ?? [];
    const last = changes.at(-1) ?? { at, mode: null, flaps: 0 };
    if (last.mode === mode) return;
    const flaps = last.mode !== 'P2P' ? last.flaps : at - last.at < FLAP_MS ? last.flaps + 1 : 0;
    changes.push({ at, mode, flaps });
    this.#modes.set(node, changes);
  }

  /** A taken P2P port counts as a restart, and as a cut of P2P. */
  #windows(): readonly FaultWindow[] {
    return this.faults.all.flatMap((window): readonly FaultWindow[] => {
      if (window.spec.kind !== 'p2p-port-taken') return [window];
      const { nodes, completeAt } = window;
      const grudges = splitNodes(this.#nodes, [this.#nodes.filter((node) => !nodes.includes(node))]);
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
