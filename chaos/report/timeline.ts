/** The timeline of a run: the lanes of its workloads, its faults and its marks. It is built in bounded memory. */
import type { FaultSpec } from '../core/fault-spec.ts';
import type { Lane } from '../core/lane.ts';
import type { TargetWorkload } from '../core/workload.ts';
import type { Op, InferOp } from '../core/history/op.ts';
import { CallTracker } from '../core/history/call.ts';
import { LAB_EVENTS, FAULT_EVENT } from '../core/history/events.ts';

export interface Timeline {
  readonly from: number;
  readonly to: number;
  /** those of one node stand together */
  readonly strips: readonly Strip[];
  readonly bands: readonly Band[];
  readonly marks: readonly Mark[];
  readonly writes: readonly Write[];
  /** of `Write.tookMs`; null: no workload measures it */
  readonly budgetMs: number | null;
}

/** One lane of one node. Each state holds until the next change. */
export interface Strip {
  readonly node: string;
  readonly lane: Omit<Lane, 'findState'>;
  readonly changes: readonly Change[];
}

interface Change {
  readonly at: number;
  readonly state: string;
}

/** The time in which a fault was active. */
export interface Band {
  readonly from: number;
  /** null: it was never lifted */
  readonly to: number | null;
  readonly label: string;
  /** the affected nodes; empty: all */
  readonly nodes: readonly string[];
}

export interface Mark {
  readonly at: number;
  readonly label: string;
  /** '': none */
  readonly node: string;
}

interface Write {
  readonly key: string;
  readonly ackedAt: number;
  /** from its acknowledgement until readable on all other nodes; null: some node never showed it */
  readonly tookMs: number | null;
}

/** Changes kept per strip. At this limit, every other one is dropped; a page has fewer pixels anyway. */
const CHANGES_MAX = 20_000;
/** Writes drawn at most: 20 a second for almost three hours. */
const WRITES_MAX = 200_000;

type Drawn = Pick<TargetWorkload, 'lanes' | 'visibility' | 'findMark'>;

export class TimelineBuilder {
  readonly #workloads: readonly Drawn[];
  readonly #lanes: readonly Lane[];
  readonly #visibility: Drawn['visibility'];
  readonly #readers: number;
  readonly #calls = new CallTracker();
  /** by node */
  readonly #changes: Map<string, Map<Lane, Change[]>>;
  readonly #writes = new Map<string, { readonly ackedAt: number; readonly seenAt: number[] }>();
  readonly #bands: (Band & { readonly id: number; to: number | null })[] = [];
  readonly #marks: Mark[] = [];
  #to = 1;

  /** @param nodes their strips come first, in this order */
  constructor(nodes: readonly string[], workloads: readonly Drawn[]) {
    this.#workloads = workloads;
    this.#lanes = workloads.flatMap(({ lanes = [] }) => lanes);
    this.#visibility = workloads.find(({ visibility }) => visibility !== undefined)?.visibility;
    this.#readers = nodes.length - 1;
    this.#changes = new Map(nodes.map((node) => [node, new Map()]));
  }

  add(op: Op): void {
    const { time: at, node = '' } = op;
    const call = this.#calls.add(op);
    this.#to = Math.max(this.#to, at);
    for (const lane of this.#lanes) {
      const state = lane.findState(op, call);
      if (state !== null) this.#change(node, lane, { at, state });
    }
    for (const label of [findMark(op), ...this.#workloads.map((workload) => workload.findMark?.(op))])
      if (typeof label === 'string') this.#marks.push({ at, label, node });
    if (FAULT_EVENT.is(op)) this.#fault(op);
    const written = call?.outcome === 'ok' ? this.#visibility?.findWrittenKey(call) : null;
    if (written && this.#writes.size < WRITES_MAX) this.#writes.set(written, { ackedAt: at, seenAt: [] });
    this.#writes.get(this.#visibility?.findSeenKey(op) ?? '')?.seenAt.push(at);
  }

  build(): Timeline {
    return {
      from: 0,
      to: this.#to,
      strips: [...this.#changes].flatMap(([node, byLane]) =>
        this.#lanes
          .filter((lane) => byLane.has(lane))
          .map((lane) => ({ node, lane, changes: byLane.get(lane) ?? [] })),
      ),
      bands: this.#bands,
      marks: this.#marks,
      writes: Array.from(this.#writes, ([key, { ackedAt, seenAt }]) => ({
        key,
        ackedAt,
        tookMs: seenAt.length < this.#readers ? null : Math.max(ackedAt, ...seenAt) - ackedAt,
      })),
      budgetMs: this.#visibility?.budgetMs ?? null,
    };
  }

  #change(node: string, lane: Lane, change: Change): void {
    const byLane = this.#changes.get(node) ?? new Map<Lane, Change[]>();
    const changes = byLane.get(lane) ?? [];
    if ((changes.at(-1)?.state ?? '') === change.state) return;
    const kept = changes.length < CHANGES_MAX ? changes : changes.filter((_, i) => i % 2 === 0);
    kept.push(change);
    this.#changes.set(node, byLane.set(lane, kept));
  }

  #fault({ time: at, value: { id, phase, spec, nodes, label } }: InferOp<typeof FAULT_EVENT>): void {
    if (phase === 'begun') this.#bands.push({ id, from: at, to: null, label, nodes: affected(spec, nodes) });
    const open = this.#bands.findLast((band) => band.id === id);
    if (phase === 'lifted' && open !== undefined) open.to = at;
  }
}

function findMark(op: Op): string | null {
  if (LAB_EVENTS.mark.is(op)) return op.value;
  if (LAB_EVENTS.limit.is(op)) return `timeout: ${op.value.what}`;
  return LAB_EVENTS.died.is(op) ? 'crashed' : null;
}

/** The nodes that a partition separates from the most others; with two equal halves, all nodes. */
function affected(spec: FaultSpec, nodes: readonly string[]): readonly string[] {
  if (spec.grudges === undefined) return nodes;
  const counts = Object.entries(spec.grudges).map(([node, others]) => ({ node, count: others.length }));
  const most = Math.max(0, ...counts.map(({ count }) => count));
  return counts.filter(({ count }) => count === most && count > 0).map(({ node }) => node);
}
