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
  readonly lastLogId: number;
  readonly tour: TourView | null;
  readonly books: Books | null;
  readonly twice: SpendTwice | null;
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

export type FaultRequest =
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
  readonly request: FaultRequest;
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
  | { readonly type: 'begun' | 'ended'; readonly request: FaultRequest }
  | {
      readonly type: 'proof';
      readonly request: FaultRequest;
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
  | { readonly type: 'error'; readonly detail: string };

export interface LogLine {
  readonly id: number;
  readonly at: number;
  readonly fact: LogFact;
}

export const TOUR_STEPS = ['steady', 'cutP2p', 'cutHttp', 'kill', 'split', 'twice', 'heal', 'audit'] as const;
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
  | { readonly type: 'audited'; readonly transfers: number }
  | { readonly type: 'failed-requests'; readonly count: number }
  | { readonly type: 'stalled' }
  | { readonly type: 'violation' }
  | { readonly type: 'error'; readonly text: string };

export interface TourView {
  readonly running: boolean;
  readonly steps: readonly TourStep[];
}

/** The ledger, as its sites last reported it. Amounts are in centavos. */
export interface Books {
  readonly layout: Layout;
  readonly sites: readonly SiteView[];
  readonly tally: TallyView;
}

export interface Layout {
  /** by site: its nodes */
  readonly sites: Readonly<Record<string, readonly string[]>>;
  /** all nodes, split so that the first site is cut off from the others */
  readonly sides: readonly [readonly string[], readonly string[]];
}

export interface SiteView {
  readonly name: string;
  /** the site's own word, or `silent` if it did not answer */
  readonly status: string;
  readonly settledPerSecond: number;
  /** the sites whose shares it cannot use now */
  readonly frozen: readonly string[];
  readonly accounts: readonly AccountView[];
}

export interface AccountView {
  readonly name: string;
  readonly balance: number;
  /** by site */
  readonly shares: Readonly<Record<string, number>>;
  readonly in_transit: number;
}

/** What the room's payers were told in this session. */
export interface TallyView {
  readonly settled: number;
  readonly rejected: number;
  readonly pending: number;
  /** the lowest balance or share that a site ever reported */
  readonly lowest: number | null;
  /** ids that got two different outcomes */
  readonly twoOutcomes: number;
  readonly spentTwice: number;
}

export function isViolated({ lowest, twoOutcomes, spentTwice }: TallyView): boolean {
  return (lowest ?? 0) < 0 || twoOutcomes > 0 || spentTwice > 0;
}

/** Two simultaneous payments at two sites, each of the payer's whole balance. */
export interface SpendTwice {
  readonly from: string;
  readonly amount: number;
  readonly attempts: readonly Attempt[];
  readonly isOver: boolean;
}

export interface Attempt {
  readonly site: string;
  readonly id: string;
  readonly to: string;
  readonly outcome: 'pending' | 'settled' | 'no-funds' | 'funds-unreachable' | 'id-reused';
  /** `output`: of the ledger's `receipt` command */
  readonly receipt: { readonly json: string; readonly isValid: boolean; readonly output: string } | null;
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
      | { readonly type: 'twice'; readonly twice: SpendTwice | null }
      | { readonly type: 'conflict'; readonly conflict: ConflictView }
      | { readonly type: 'fact'; readonly fact: LogFact }
    ));
