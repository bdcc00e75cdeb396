/**
 * Builds the data for the timeline chart in a run's HTML report. The builder receives the operations of the run's
 * history one by one, and limits how much it keeps, so that a long run does not exhaust the memory.
 *
 * The chart has three kinds of element. A strip is a horizontal bar that shows one aspect (a "lane") of a node's state
 * over time, such as the outcome of its latest read. A band is a shaded period in which a fault was active. A mark is a
 * labelled moment, such as a crash. All times are in ms on the history's clock.
 */
import type { FaultSpec } from '../core/fault-spec.ts';
import type { TimelineLane } from '../core/lane.ts';
import type { TargetWorkload } from '../core/workload.ts';
import type { Op, InferOp } from '../core/history/op.ts';
import { CallTracker } from '../core/history/call.ts';
import type { Call } from '../core/history/call.ts';
import { LAB_EVENTS, FAULT_EVENT } from '../core/history/events.ts';

export interface Timeline {
  /** The time at which the timeline begins. It leaves out most of the system's start-up. */
  readonly from: number;
  /** The time at which the timeline ends. */
  readonly to: number;
  /** All strips, ordered so that the strips of one node are adjacent. */
  readonly strips: readonly TimelineStrip[];
  readonly bands: readonly FaultBand[];
  readonly marks: readonly TimelineMark[];
  /** The acknowledged writes, for the chart of how long writes take to become readable on all nodes. */
  readonly writes: readonly WriteLatency[];
  /** The limit for the 99th percentile of the writes' `tookMs`, or null if no workload measures that time. */
  readonly budgetMs: number | null;
}

/** The states of one node in one lane. Each state lasts until the next change. */
export interface TimelineStrip {
  readonly node: string;
  readonly lane: Omit<TimelineLane, 'findState'>;
  readonly changes: readonly StateChange[];
}

interface StateChange {
  /** The time of the change. */
  readonly at: number;
  /** The new state. An empty string means that the node has no state in this lane from now on. */
  readonly state: string;
}

/** The period in which a fault was active. */
export interface FaultBand {
  /** The time at which the fault began. */
  readonly from: number;
  /** The time at which the fault was lifted (removed by the lab), or null if it was never lifted. */
  readonly to: number | null;
  readonly label: string;
  /** The affected nodes. An empty list stands for all nodes. */
  readonly nodes: readonly string[];
}

/** A labelled moment. */
export interface TimelineMark {
  /** The time of the event. */
  readonly at: number;
  readonly label: string;
  /** The node on which the event happened, or an empty string if the event does not belong to a node. */
  readonly node: string;
}

interface WriteLatency {
  readonly key: string;
  /** The time at which the write was acknowledged. */
  readonly ackedAt: number;
  /** The time from the acknowledgement until all other nodes showed the write, or null if one of them never did. */
  readonly tookMs: number | null;
}

/** An acknowledged write, with the times at which other nodes have shown it so far. */
interface TrackedWrite {
  readonly ackedAt: number;
  readonly seenTimes: number[];
}

/** A band whose end is filled in when its fault is lifted. */
interface TrackedBand extends FaultBand {
  /** The ID of the fault. */
  readonly id: number;
  to: number | null;
}

/**
 * When a strip reaches this number of changes, every second change is dropped. The chart has far fewer pixels than
 * that, so it could not show all changes anyway.
 */
const MAX_CHANGES_PER_STRIP = 20_000;

/** Later writes are ignored. The limit is enough for 20 writes a second over almost three hours. */
const MAX_WRITES = 200_000;

/** How much of the start-up the timeline shows. */
const LEAD_IN_MS = 2_000;

/** The properties with which a workload (the clients of a run) contributes to the timeline. */
type TimelineWorkload = Pick<TargetWorkload, 'lanes' | 'visibility' | 'findMark'>;

export class TimelineBuilder {
  readonly #workloads: readonly TimelineWorkload[];
  readonly #lanes: readonly TimelineLane[];
  /** Recognises writes and their arrival on other nodes. It is undefined if no workload measures this. */
  readonly #visibility: TimelineWorkload['visibility'];
  /** The number of nodes that must show a write, which is all nodes except the node that has accepted the write. */
  readonly #otherNodeCount: number;
  readonly #callTracker = new CallTracker();
  readonly #changesByNode: Map<string, Map<TimelineLane, StateChange[]>>;
  readonly #writesByKey = new Map<string, TrackedWrite>();
  readonly #bands: TrackedBand[] = [];
  readonly #marks: TimelineMark[] = [];
  /** The time of the latest operation. It starts at 1 ms, so that the timeline never has a length of zero. */
  #endTime = 1;
  /** When the system first served its clients, or null if it never did. */
  #steadyAt: number | null = null;

  /**
   * Creates an empty timeline.
   *
   * @param nodeNames The nodes whose strips come first, in this order. Other nodes follow as they appear.
   */
  constructor(nodeNames: readonly string[], workloads: readonly TimelineWorkload[]) {
    this.#workloads = workloads;
    this.#lanes = workloads.flatMap((workload) => workload.lanes ?? []);
    this.#visibility = workloads.find((workload) => workload.visibility !== undefined)?.visibility;
    this.#otherNodeCount = nodeNames.length - 1;
    this.#changesByNode = new Map(nodeNames.map((node) => [node, new Map()]));
  }

  /** Adds the next operation of the history. */
  add(op: Op): void {
    const { time, node = '' } = op;
    // If the operation completes a client's call, the tracker returns that whole call, and otherwise null.
    const completedCall = this.#callTracker.add(op);
    this.#endTime = Math.max(this.#endTime, time);

    for (const lane of this.#lanes) {
      const state = lane.findState(op, completedCall);
      if (state !== null) this.#recordStateChange(node, lane, { at: time, state });
    }

    const workloadMarkLabels = this.#workloads.map((workload) => workload.findMark?.(op));
    for (const label of [findLabMarkLabel(op), ...workloadMarkLabels]) {
      if (typeof label === 'string') this.#marks.push({ at: time, label, node });
    }

    if (LAB_EVENTS.mark.is(op) && op.value === 'steady') this.#steadyAt ??= time;
    if (FAULT_EVENT.is(op)) this.#recordFaultEvent(op);
    this.#trackWrites(op, completedCall);
  }

  build(): Timeline {
    return {
      from: this.#computeStartTime(),
      to: this.#endTime,
      strips: this.#createStrips(),
      bands: this.#bands,
      marks: this.#marks,
      writes: Array.from(this.#writesByKey, ([key, write]) => this.#computeWriteLatency(key, write)),
      budgetMs: this.#visibility?.budgetMs ?? null,
    };
  }

  /** Returns a time shortly before the steady state or the first fault. A run with neither is shown from its start. */
  #computeStartTime(): number {
    const firstFaultAt = this.#bands[0]?.from ?? Infinity;
    const firstEventAt = Math.min(this.#steadyAt ?? Infinity, firstFaultAt);
    return firstEventAt === Infinity ? 0 : Math.max(0, firstEventAt - LEAD_IN_MS);
  }

  #recordStateChange(node: string, lane: TimelineLane, change: StateChange): void {
    const changesByLane = this.#changesByNode.get(node) ?? new Map<TimelineLane, StateChange[]>();
    let changes = changesByLane.get(lane) ?? [];
    const currentState = changes.at(-1)?.state ?? '';
    if (change.state === currentState) return;

    if (changes.length >= MAX_CHANGES_PER_STRIP)
      changes = changes.filter((_change, index) => index % 2 === 0);
    changes.push(change);

    changesByLane.set(lane, changes);
    this.#changesByNode.set(node, changesByLane);
  }

  /** Starts a band when a fault begins, and ends that band when the fault is lifted. */
  #recordFaultEvent(event: InferOp<typeof FAULT_EVENT>): void {
    const { id, phase, spec, nodes, label } = event.value;
    if (phase === 'begun') {
      this.#bands.push({ id, from: event.time, to: null, label, nodes: listBandNodes(spec, nodes) });
    } else if (phase === 'lifted') {
      const bandOfFault = this.#bands.findLast((band) => band.id === id);
      if (bandOfFault !== undefined) bandOfFault.to = event.time;
    }
  }

  /** Records that a write has been acknowledged, or that a node has shown an earlier write. */
  #trackWrites(op: Op, completedCall: Call | null): void {
    const visibility = this.#visibility;
    if (visibility === undefined) return;

    const writtenKey = completedCall?.outcome === 'ok' ? visibility.findWrittenKey(completedCall) : null;
    const hasRoom = this.#writesByKey.size < MAX_WRITES;
    if (writtenKey && hasRoom) this.#writesByKey.set(writtenKey, { ackedAt: op.time, seenTimes: [] });

    const seenKey = visibility.findSeenKey(op);
    if (seenKey !== null) this.#writesByKey.get(seenKey)?.seenTimes.push(op.time);
  }

  #createStrips(): readonly TimelineStrip[] {
    const strips: TimelineStrip[] = [];
    for (const [node, changesByLane] of this.#changesByNode) {
      for (const lane of this.#lanes) {
        const changes = changesByLane.get(lane);
        if (changes !== undefined) strips.push({ node, lane, changes });
      }
    }
    return strips;
  }

  #computeWriteLatency(key: string, { ackedAt, seenTimes }: TrackedWrite): WriteLatency {
    if (seenTimes.length < this.#otherNodeCount) return { key, ackedAt, tookMs: null };

    const readableEverywhereAt = Math.max(ackedAt, ...seenTimes);
    return { key, ackedAt, tookMs: readableEverywhereAt - ackedAt };
  }
}

/** Returns the label of the mark for one of the lab's own events, or null if the operation gets no mark. */
function findLabMarkLabel(op: Op): string | null {
  if (LAB_EVENTS.mark.is(op)) return op.value;
  if (LAB_EVENTS.limit.is(op)) return `timeout: ${op.value.what}`;
  return LAB_EVENTS.died.is(op) ? 'crashed' : null;
}

/**
 * Returns the nodes over which the band of a fault is drawn. For a network partition, these are the nodes that are cut
 * off from the most other nodes, which is all nodes if the cluster is split into two equal halves.
 */
function listBandNodes(spec: FaultSpec, affectedNodes: readonly string[]): readonly string[] {
  // Only a partition has drop rules. They list, for each node, the nodes whose packets it drops.
  const dropRules = spec.grudges;
  if (dropRules === undefined) return affectedNodes;

  const cutLinks = Object.entries(dropRules).map(([node, blockedNodes]) => ({
    node,
    count: blockedNodes.length,
  }));
  const highestCount = Math.max(0, ...cutLinks.map(({ count }) => count));
  if (highestCount === 0) return [];

  return cutLinks.filter(({ count }) => count === highestCount).map(({ node }) => node);
}
