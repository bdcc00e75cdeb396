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
  /** oldest first, at most `LOG_LINES_MAX` */
  readonly log: readonly LogLine[];
  /** number of lines so far, which is the id of the newest one */
  readonly lastLogId: number;
  readonly tour: TourView | null;
  readonly books: BooksView | null;
  readonly zeca: ZecaView | null;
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
  | { readonly kind: 'freeze'; readonly node: string }
  | { readonly kind: 'kill-ledger'; readonly process: string };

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
  | { readonly type: 'paying'; readonly site: string; readonly isPaying: boolean }
  /** the verdict of a closed session */
  | { readonly type: 'audited'; readonly verdict: string }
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
    }
  | { readonly type: 'error'; readonly detail: string };

export interface LogLine {
  readonly id: number;
  readonly at: number;
  readonly fact: LogFact;
}

export const TOUR_STEPS = [
  'steady',
  'cutP2p',
  'cutHttp',
  'kill',
  'killLedger',
  'split',
  'price',
  'twice',
  'heal',
  'audit',
] as const;
export type TourStepName = (typeof TOUR_STEPS)[number];

/** `waiting` → `announced` → `running` → one of the verdicts. */
export type StepState = 'waiting' | 'announced' | 'running' | 'pass' | 'fail' | 'inconclusive' | 'skipped';

export interface TourStep {
  readonly name: TourStepName;
  readonly state: StepState;
  /** the node of this step */
  readonly node: string | null;
  readonly detail: StepDetail | null;
}

export type StepDetail =
  | { readonly type: 'audited'; readonly transfers: number }
  /** the longest at any site */
  | { readonly type: 'pause'; readonly ms: number }
  | { readonly type: 'stalled' }
  | { readonly type: 'violation' }
  | { readonly type: 'error'; readonly text: string };

interface TourView {
  readonly running: boolean;
  readonly steps: readonly TourStep[];
}

/** The ledger, as its payers experience it. Amounts are in centavos. */
export interface BooksView {
  readonly sites: readonly SiteView[];
  /** the node that is a witness of both sites */
  readonly shared: string;
  readonly checks: readonly CheckView[];
  /** a process waits in vain for the other site's money; that outlasts a cut by some seconds */
  readonly isFrozen: boolean;
  /** the session is being audited, or the next one is being opened; nobody pays */
  readonly isClosed: boolean;
}

export interface SiteView {
  readonly name: string;
  /** its own */
  readonly nodes: readonly string[];
  readonly processes: readonly { readonly name: string; readonly isServing: boolean }[];
  /** its shares of all accounts; null: no process answers */
  readonly money: number | null;
  /** settled, newest first */
  readonly recent: readonly {
    readonly id: string;
    readonly from: string;
    readonly to: string;
    readonly amount: number;
  }[];
  /** payments without an outcome */
  readonly waiting: number;
  readonly isPaying: boolean;
  /** since its last settlement */
  readonly pauseMs: number;
  /** since the demo began */
  readonly longestPauseMs: number;
}

/** One of the gate's checkers, on the session so far. `unknown`: no violation, but it has not seen enough yet */
export interface CheckView {
  readonly name: string;
  readonly verdict: 'pass' | 'fail' | 'unknown';
}

/** The first site's own nodes, and all others. */
export function sidesIn({ books, cluster }: RoomView): [string[], string[]] {
  const own = books?.sites[0]?.nodes ?? [];
  return [[...own], cluster.nodes.map(({ name }) => name).filter((name) => !own.includes(name))];
}

/** A payer sends his whole balance. `far`: at the site that does not hold it. `twice`: at both sites at once */
export interface ZecaView {
  readonly kind: 'far' | 'twice';
  readonly amount: number;
  readonly attempts: readonly Attempt[];
  readonly isOver: boolean;
}

export interface Attempt {
  readonly site: string;
  readonly to: string;
  readonly outcome:
    | 'pending'
    | 'settled'
    | 'no-funds'
    | 'funds-unreachable'
    | 'expired'
    | 'id-reused'
    | 'archived';
  /** `output`: of the ledger's `receipt` command */
  readonly receipt: {
    readonly id: string;
    readonly json: string;
    readonly isValid: boolean;
    readonly output: string;
  } | null;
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
      | { readonly type: 'tour'; readonly tour: TourView }
      | { readonly type: 'books'; readonly books: BooksView }
      | { readonly type: 'zeca'; readonly zeca: ZecaView }
      | { readonly type: 'conflict'; readonly conflict: ConflictView }
      | { readonly type: 'fact'; readonly fact: LogFact }
    ));
