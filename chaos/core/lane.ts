/**
 * Defines what a workload (the clients of a run) can add to the HTML report: lanes in the timeline, and a chart of how
 * quickly writes become visible. A workload only supplies data and functions that interpret the operations of the
 * history. The report does the drawing.
 */
import type { Call } from './history/call.ts';
import type { Op } from './history/op.ts';

/**
 * A coloured strip next to each node in the timeline, which shows how some state of that node changes over time. A node
 * that never has a state gets no strip.
 */
export interface TimelineLane {
  readonly name: string;
  /**
   * The colour and the meaning of each known state. Every other state gets a generated colour, which is the same
   * wherever that state occurs.
   */
  readonly legend: Readonly<Record<string, LegendEntry>>;
  /** Explains the lane to the reader of the report. */
  readonly description?: string;
  /**
   * Determines whether an operation changes the state of its node.
   *
   * @param call The client call that this operation completes, or null if it completes none.
   * @returns The node's new state, '' if the node no longer has a state, or null if the state does not change.
   */
  findState(op: Op, call: Call | null): string | null;
}

interface LegendEntry {
  readonly colour: 'green' | 'amber' | 'red' | 'grey';
  readonly meaning: string;
}

/** Defines a chart of how long each acknowledged write took to become readable on all other nodes. */
export interface WriteVisibilityChart {
  /** The longest acceptable time for the 99th percentile. */
  readonly budgetMs: number;
  /** Returns the key that this call has written, if the clients look for that key on all nodes. Otherwise null. */
  findWrittenKey(call: Call): string | null;
  /** Returns the key that this operation has found to be readable on its node, or null for any other operation. */
  findSeenKey(op: Op): string | null;
}

/**
 * Creates a lane that shows the outcome of each node's latest call of one type.
 *
 * @param callName The name of the call in the history (its field `f`), such as `adapter.read`. The lane is named after
 *   the part that follows the first dot.
 */
export function createOutcomeLane(callName: string): TimelineLane {
  return {
    // If the name has no dot, `indexOf` returns -1, and the whole name is used.
    name: callName.slice(callName.indexOf('.') + 1),
    // The keys are the possible outcomes of a call in the history.
    legend: {
      ok: { colour: 'green', meaning: 'succeeded' },
      info: { colour: 'red', meaning: 'outcome unknown' },
      fail: { colour: 'grey', meaning: 'refused or no response' },
    },
    findState: (_op, call) => (call?.f === callName ? call.outcome : null),
  };
}
