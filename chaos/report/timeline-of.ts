/** Builds the timeline of a run from its history, line by line and in bounded memory. */
import type { FaultSpec } from '../core/fault-spec.ts';
import { FACT_PREFIX } from '../lattice/keys.ts';
import type { Operation } from '../workloads/adapter/adapter-lines.ts';
import type { Change, Lane, LaneMode, Mark, Timeline, Write } from './timeline.ts';
import type { Op, OpOf } from '../core/history/op.ts';
import { Calls } from '../core/history/call.ts';
import { LAB, FAULT } from '../core/history/events.ts';
import { OBSERVED } from '../lattice/observations.ts';
import { STORE } from '../lattice/workloads/calls.ts';
import { operationOf } from '../workloads/adapter/adapter-lines.ts';

interface GrowingLane extends Lane {
  readonly modes: Change<LaneMode>[];
  readonly roots: Change<string>[];
  readonly reads: Change<LaneMode>[];
}

interface GrowingWrite {
  readonly key: string;
  readonly node: string;
  readonly ackedAt: number;
  readonly seenBy: Set<string>;
  lastSeenAt: number;
}

interface GrowingBand {
  readonly id: number;
  readonly from: number;
  to: number | null;
  readonly label: string;
  readonly nodes: readonly string[];
}

/** Changes kept per lane. At this limit, every other one is dropped; a page has fewer pixels anyway. */
const CHANGES_MAX = 20_000;
/** Writes drawn at most: 20 a second for almost three hours. */
const WRITES_MAX = 200_000;

export class TimelineOf {
  readonly #lanes: ReadonlyMap<string, GrowingLane>;
  readonly #readers: number;
  readonly #calls = new Calls();
  readonly #writes = new Map<string, GrowingWrite>();
  readonly #bands: GrowingBand[] = [];
  readonly #marks: Mark[] = [];
  #from = Infinity;
  #to = -Infinity;

  constructor(nodes: readonly string[]) {
    this.#lanes = new Map(nodes.map((node) => [node, { node, modes: [], roots: [], reads: [] }]));
    this.#readers = nodes.length - 1;
  }

  add(op: Op): void {
    this.#from = Math.min(this.#from, op.time);
    this.#to = Math.max(this.#to, op.time);
    const { time: at, node = '' } = op;
    const call = this.#calls.add(op);
    const operation = operationOf(call);
    if (operation !== null) this.#answered(operation);
    if (STORE.write.is(call) && call.outcome === 'ok') this.#acknowledged(call.input.key, node, at);
    if (OBSERVED.status.is(op)) change(this.#lanes.get(node)?.modes, at, op.value.mode);
    if (OBSERVED.unreachable.is(op)) change(this.#lanes.get(node)?.modes, at, 'down');
    if (OBSERVED.root.is(op)) change(this.#lanes.get(node)?.roots, at, op.value);
    if (OBSERVED.seen.is(op)) seen(this.#writes.get(op.value), node, at);
    if (OBSERVED.force.is(op)) this.#marks.push({ at, label: forced(op.value), node });
    if (FAULT.is(op)) this.#fault(op);
    if (LAB.mark.is(op)) this.#marks.push({ at, label: op.value, node });
    if (LAB.died.is(op)) this.#marks.push({ at, label: 'crashed', node });
    if (LAB.limit.is(op)) this.#marks.push({ at, label: `timeout: ${op.value.what}`, node });
  }

  timeline(): Timeline {
    return {
      from: Number.isFinite(this.#from) ? Math.max(0, this.#from) : 0,
      to: Number.isFinite(this.#to) ? this.#to : 1,
      lanes: [...this.#lanes.values()],
      bands: this.#bands,
      marks: this.#marks,
      writes: [...this.#writes.values()].map((write) => outcome(write, this.#readers)),
    };
  }

  #acknowledged(key: string, node: string, at: number): void {
    if (!key.startsWith(FACT_PREFIX) || this.#writes.size >= WRITES_MAX) return;
    this.#writes.set(key, { key, node, ackedAt: at, seenBy: new Set(), lastSeenAt: at });
  }

  /** Other kinds of request fail by design, such as a swap. */
  #answered({ f, node, outcome: value, endedAt }: Operation): void {
    const lane = this.#lanes.get(node);
    if (f === 'add' || f === 'probe') change(lane?.modes, endedAt, value);
    if (f === 'read') change(lane?.reads, endedAt, value);
  }

  #fault({ time: at, value: { id, phase, spec, nodes, label } }: OpOf<typeof FAULT>): void {
    if (phase === 'begun') this.#bands.push({ id, from: at, to: null, label, nodes: affected(spec, nodes) });
    const open = this.#bands.findLast((band) => band.id === id);
    if (phase === 'lifted' && open !== undefined) open.to = at;
  }
}

function forced(mode: string | null): string {
  return mode === null ? 'automatic again' : `${mode} forced`;
}

/** The nodes that a partition separates from the most others; with two equal halves, all nodes. */
function affected(spec: FaultSpec, nodes: readonly string[]): readonly string[] {
  if (spec.grudges === undefined) return nodes;
  const counts = Object.entries(spec.grudges).map(([node, others]) => ({ node, count: others.length }));
  const most = Math.max(0, ...counts.map(({ count }) => count));
  return counts.filter(({ count }) => count === most && count > 0).map(({ node }) => node);
}

/** Adds a change only if the value differs; a status line may have changed in another field. */
function change<T>(changes: Change<T>[] | undefined, at: number, value: T): void {
  if (changes === undefined || changes.at(-1)?.value === value) return;
  if (changes.length >= CHANGES_MAX) changes.splice(0, Infinity, ...changes.filter((_, i) => i % 2 === 0));
  changes.push({ at, value });
}

function seen(write: GrowingWrite | undefined, node: string, at: number): void {
  if (write === undefined) return;
  write.seenBy.add(node);
  write.lastSeenAt = Math.max(write.lastSeenAt, at);
}

function outcome({ key, node, ackedAt, seenBy, lastSeenAt }: GrowingWrite, readers: number): Write {
  return { key, node, ackedAt, tookMs: seenBy.size < readers ? null : lastSeenAt - ackedAt };
}
