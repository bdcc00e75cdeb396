/** Builds the timeline of a run from its history, line by line and in bounded memory. */
import { FAULT_LABELS } from '../faults/labels.ts';
import { FACT_PREFIX } from '../lattice/keys.ts';
import type { FaultSpec } from '../faults/registry.ts';
import { lungsOf } from '../faults/schema.ts';
import type { Operation } from '../workloads/adapter/adapter-lines.ts';
import { Operations } from '../workloads/adapter/adapter-operations.ts';
import type { HistoryLine, LineOf } from '../core/history/line.ts';
import type { Change, Lane, LaneMode, Mark, Timeline, Write } from './timeline.ts';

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
  readonly #operations = new Operations();
  readonly #asked = new Map<number, string>();
  readonly #writes = new Map<string, GrowingWrite>();
  readonly #bands: GrowingBand[] = [];
  readonly #marks: Mark[] = [];
  #from = Infinity;
  #to = -Infinity;

  constructor(nodes: readonly string[]) {
    this.#lanes = new Map(nodes.map((node) => [node, { node, modes: [], roots: [], reads: [] }]));
    this.#readers = nodes.length - 1;
  }

  take(line: HistoryLine): void {
    this.#from = Math.min(this.#from, line.at);
    this.#to = Math.max(this.#to, line.at);
    const operation = this.#operations.take(line);
    if (operation !== null) this.#answered(operation);
    switch (line.type) {
      case 'status':
        return change(this.#lanes.get(line.node)?.modes, line.at, line.mode);
      case 'unreachable':
        return change(this.#lanes.get(line.node)?.modes, line.at, 'down');
      case 'root':
        return change(this.#lanes.get(line.node)?.roots, line.at, line.root);
      case 'invoke':
        // The lab tracks when a write becomes readable on each node only for these keys.
        if (line.f === 'write' && line.key.startsWith(FACT_PREFIX)) this.#asked.set(line.op, line.key);
        return;
      case 'ok':
        return this.#acknowledged(line);
      case 'fail':
      case 'info':
        this.#asked.delete(line.op);
        return;
      case 'seen':
        return seen(this.#writes.get(line.key), line.node, line.at);
      case 'fault':
        return this.#fault(line);
      case 'force':
        this.#marks.push({ at: line.at, label: forced(line.mode), node: line.node });
        return;
      case 'mark':
        this.#marks.push({ at: line.at, label: line.mark, node: line.node });
        return;
      case 'died':
        this.#marks.push({ at: line.at, label: 'crashed', node: line.node });
        return;
      case 'limit':
        this.#marks.push({ at: line.at, label: `timeout: ${line.what}`, node: '' });
        return;
      case 'genesis':
      case 'payment':
      case 'balances':
      case 'ledger-fault':
      case 'run':
      case 'readback':
      case 'measured':
      case 'unmeasured':
      case 'entries':
      case 'probe':
      case 'traffic':
      case 'final':
        return;
    }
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

  #acknowledged({ op, node, at }: LineOf<'ok'>): void {
    const key = this.#asked.get(op);
    this.#asked.delete(op);
    if (key === undefined || this.#writes.size >= WRITES_MAX) return;
    this.#writes.set(key, { key, node, ackedAt: at, seenBy: new Set(), lastSeenAt: at });
  }

  /** Other kinds of request fail by design, such as a swap. */
  #answered({ f, node, outcome: value, endedAt }: Operation): void {
    const lane = this.#lanes.get(node);
    if (f === 'add' || f === 'probe') change(lane?.modes, endedAt, value);
    if (f === 'read') change(lane?.reads, endedAt, value);
  }

  #fault({ id, phase, at, spec, nodes }: LineOf<'fault'>): void {
    if (phase === 'begun')
      this.#bands.push({ id, from: at, to: null, label: labelOf(spec), nodes: struck(spec, nodes) });
    const open = this.#bands.findLast((band) => band.id === id);
    if (phase === 'lifted' && open !== undefined) open.to = at;
  }
}

function labelOf(spec: FaultSpec): string {
  return FAULT_LABELS[spec.kind === 'partition' ? `${lungsOf(spec)}-cut` : spec.kind] ?? spec.kind;
}

function forced(mode: LineOf<'force'>['mode']): string {
  return mode === null ? 'automatic again' : `${mode} forced`;
}

/** The nodes that a partition separates from the most others; with two equal halves, all nodes. */
function struck(spec: FaultSpec, nodes: readonly string[]): readonly string[] {
  if (spec.kind !== 'partition') return nodes;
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
