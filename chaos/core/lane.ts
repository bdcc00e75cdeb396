/** What a workload adds to the timeline of a report. These are data and functions of operations; the report draws. */
import type { Call } from './history/call.ts';
import type { Op } from './history/op.ts';

/** A strip beside each node, which shows a state of that node over time. A node without any state has no strip. */
export interface Lane {
  readonly name: string;
  /** by state. Any other state gets a colour of its own, so that equal states look equal */
  readonly legend: Readonly<Record<string, { readonly colour: Colour; readonly means: string }>>;
  /** explains the lane to the reader */
  readonly says?: string;
  /**
   * @param call the one that this operation completes
   * @returns the state of the operation's node from now on; '': it has none; null: no change
   */
  findState(op: Op, call: Call | null): string | null;
}

type Colour = 'green' | 'amber' | 'red' | 'grey';

/** For a chart of how long each acknowledged write took to be readable on all other nodes. */
export interface Visibility {
  /** for the 99th percentile */
  readonly budgetMs: number;
  /** @returns the key that this call has written, if clients look for it on all nodes */
  findWrittenKey(call: Call): string | null;
  /** @returns the key that has become readable on the operation's node */
  findSeenKey(op: Op): string | null;
}

/** The outcome of each node's last call of this `f`. */
export function createOutcomeLane(f: string): Lane {
  return {
    name: f.slice(f.indexOf('.') + 1),
    legend: {
      ok: { colour: 'green', means: 'succeeded' },
      info: { colour: 'red', means: 'outcome unknown' },
      fail: { colour: 'grey', means: 'refused or unanswered' },
    },
    findState: (_op, call) => (call?.f === f ? call.outcome : null),
  };
}
