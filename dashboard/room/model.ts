/**
 * The state of the control room, and the events that change it. The server sends its RoomView to each new page; from
 * then on both apply the same events with the same function (reduce.ts).
 *
 * There is no text for readers here: events are facts, and the page words them in its language.
 */
import type { SyncMode } from '../../node/protocol/events.ts';
import type { ClusterView, ViewEvent } from '../view.ts';

export interface RoomView {
  readonly cluster: ClusterView;
  readonly backend: 'processes' | 'containers';
  /** one entry per second, oldest first, at most `TRAFFIC_SECONDS` */
  readonly traffic: readonly TrafficSecond[];
  /** all faults of this session, oldest first; active ones have no end */
  readonly faults: readonly FaultView[];
  readonly recoveries: readonly Recovery[];
  /** oldest first, at most `LOG_LINES_MAX` */
  readonly log: readonly LogLine[];
  /** number of lines so far, which is the id of the newest one */
  readonly told: number;
  readonly tour: TourView | null;
  readonly books: Books | null;
  readonly conflict: ConflictView | null;
}

export interface TrafficSecond {
  /** whole seconds since the epoch */
  readonly second: number;
  readonly acknowledged: number;
  readonly failed: number;
}

/** The lungs that a fault cuts. */
export type CutLung = 'p2p' | 'http' | 'both';

export type FaultDeed =
  | {
      readonly kind: 'cut';
      readonly nodes: readonly string[];
      /** all nodes of the cluster */
      readonly everywhere: boolean;
      readonly lung: CutLung;
    }
  | { readonly kind: 'partition'; readonly groups: readonly (readonly string[])[]; readonly lung: CutLung }
  | { readonly kind: 'kill'; readonly node: string }
  | { readonly kind: 'freeze'; readonly node: string };

export interface FaultView {
  readonly id: number;
  readonly deed: FaultDeed;
  /** the mechanism, for engineers */
  readonly means: string;
  readonly from: number;
  /** null while the fault is active */
  readonly until: number | null;
  /** null: not checked yet; otherwise whether every check of its evidence held */
  readonly proven: boolean | null;
  /** packets or chunks dropped */
  readonly dropped: number;
}

/**
 * The time from a fault, or from its end, until a write made afterwards is on every running node and all roots are
 * equal. `fault` is the id of the fault.
 */
export interface Recovery {
  readonly id: number;
  readonly fault: number;
  readonly after: 'fault' | 'heal';
  readonly from: number;
  readonly until: number | null;
}

export type LogFact =
  | { readonly type: 'started'; readonly nodes: number }
  | {
      readonly type: 'mode';
      readonly nodes: readonly string[];
      readonly from: SyncMode;
      readonly to: SyncMode;
    }
  | { readonly type: 'reach'; readonly node: string; readonly reach: 'up' | 'down' }
  | { readonly type: 'states'; readonly count: number }
  | { readonly type: 'begun' | 'ended'; readonly deed: FaultDeed }
  | {
      readonly type: 'proof';
      readonly deed: FaultDeed;
      readonly proven: boolean;
      readonly dropped: number;
    }
  | { readonly type: 'recovered'; readonly after: 'fault' | 'heal'; readonly tookMs: number }
  /** records that nodes were missing and received after a heal */
  | { readonly type: 'reconciled'; readonly nodes: readonly string[]; readonly records: number }
  | { readonly type: 'conflict'; readonly key: string; readonly siblings: number }
  | { readonly type: 'settled'; readonly key: string }
  | {
      readonly type: 'written';
      readonly node: string;
      readonly key: string;
      readonly outcome: 'ok' | 'fail' | 'info';
    }
  | {
      readonly type: 'tour';
      readonly step: TourStepName;
      readonly state: StepState;
      readonly tookMs: number | null;
    }
  | { readonly type: 'trouble'; readonly detail: string };

export interface LogLine {
  readonly id: number;
  readonly at: number;
  readonly fact: LogFact;
}

export const TOUR_STEPS = ['steady', 'cutP2p', 'cutHttp', 'kill', 'sum', 'heal'] as const;
export type TourStepName = (typeof TOUR_STEPS)[number];

/** `waiting` → `announced` → `running` → one of the verdicts. */
export type StepState = 'waiting' | 'announced' | 'running' | 'pass' | 'fail' | 'inconclusive' | 'skipped';

export interface TourStep {
  readonly name: TourStepName;
  readonly state: StepState;
  /** the node of this step */
  readonly node: string | null;
  /** the measured time */
  readonly tookMs: number | null;
  readonly detail: StepDetail | null;
}

export type StepDetail =
  | { readonly type: 'audited'; readonly transfers: number; readonly nodes: number }
  | { readonly type: 'failed-requests'; readonly count: number }
  | { readonly type: 'stalled' }
  | { readonly type: 'no-nodes' }
  | { readonly type: 'trouble'; readonly text: string };

export interface TourView {
  readonly running: boolean;
  readonly steps: readonly TourStep[];
}

/** The accounts as each node's own entries give them. Amounts in cents. */
export interface Books {
  readonly accounts: readonly string[];
  /** the total issued, which the accounts must always add up to */
  readonly issued: number;
  /** acknowledged transfers */
  readonly acknowledged: number;
  readonly nodes: readonly NodeBooks[];
  /** newest first */
  readonly recent: readonly Transfer[];
}

export interface NodeBooks {
  readonly node: string;
  /** sum of its balances */
  readonly sum: number;
  readonly transfers: number;
  /** acknowledged transfers that it does not have yet */
  readonly missing: number;
  /** in the order of `accounts` */
  readonly balances: readonly number[];
}

export interface Transfer {
  readonly id: number;
  readonly from: number;
  readonly to: number;
  readonly amount: number;
  /** the node that acknowledged it */
  readonly via: string;
  /** nodes tried before */
  readonly retries: number;
}

/** Concurrent writes to one key. */
export interface ConflictView {
  readonly key: string;
  readonly winner: string;
  readonly siblings: readonly string[];
  /** nodes that show this winner and these siblings */
  readonly agreeing: readonly string[];
  readonly settled: boolean;
}

export type RoomEvent =
  | ViewEvent
  | ({ readonly at: number } & (
      | { readonly type: 'begun'; readonly fault: FaultView }
      | {
          readonly type: 'proof';
          readonly id: number;
          readonly proven: boolean;
          readonly dropped: number;
        }
      | { readonly type: 'ended'; readonly id: number }
      | { readonly type: 'recovery'; readonly recovery: Recovery }
      | { readonly type: 'tour'; readonly tour: TourView }
      | { readonly type: 'books'; readonly books: Books }
      | { readonly type: 'conflict'; readonly conflict: ConflictView }
      | { readonly type: 'fact'; readonly fact: LogFact }
    ));
