/**
 * The data model of the control room, which is the demo's web page. `RoomView` holds everything that the page shows,
 * and a `RoomEvent` changes it.
 *
 * This folder has the pure code that the demo's server and its page share. The server sends its `RoomView` as JSON to
 * each page that connects. From then on, both sides apply the same events with the same function, which is in
 * reducer.ts. commands.ts has the commands that the page sends back. The model contains no display texts, because the
 * page formats the data in the visitor's language.
 *
 * Terms used here:
 * - A lung is one of a node's two transports, P2P or HTTP.
 * - The ledger is a payment system that runs on the cluster at two sites.
 * - A session is the lifetime of one ledger. It ends with an audit, in which checkers evaluate its history.
 * - In the drill, the ledger loses a site, and the operator takes that site over on the remaining nodes.
 * - The tour is a guided series of steps, each of which tests one hypothesis.
 *
 * Unless a field states otherwise, times are milliseconds since the epoch, and amounts of money are in cents.
 */
import type { SyncMode } from '../../node/protocol/events.ts';
import type { ClusterView, ViewEvent } from '../cluster-view.ts';
import type { Command } from './commands.ts';

export interface RoomView {
  readonly cluster: ClusterView;
  /** How the nodes are run. */
  readonly backend: 'processes' | 'containers';
  /** The current ledger's payments in each second, oldest first. There are at most `MAX_TRAFFIC_SECONDS` entries. */
  readonly traffic: readonly TrafficSecond[];
  /** The active and healed faults, oldest first. */
  readonly faults: readonly FaultView[];
  /** The lines of the event log, oldest first. There are at most `MAX_LOG_LINES`. */
  readonly log: readonly LogLine[];
  /** The id of the line that was logged last, which equals the number of lines logged so far. */
  readonly lastLogId: number;
  /** The commands that the server is executing, oldest first. */
  readonly runningCommands: readonly Command[];
  /** The progress of the latest tour. It is null before the first tour, and once a visitor has gone on by hand. */
  readonly tour: TourView | null;
  /** The state of the ledger, or null until the first session has opened. */
  readonly books: LedgerView | null;
  /** The latest payments of Zeca, the payer whom visitors control. It is null until he has tried to pay. */
  readonly zeca: SpendingView | null;
  /** The drill of the current session, or null if no site has been lost. */
  readonly drill: DrillView | null;
  /**
   * The final figures of the session that was just audited, until something happens in the next session. The page shows
   * them meanwhile, because the faultless figures of a new ledger would seem to deny what visitors have seen.
   */
  readonly closedSession: SessionFigures | null;
  /** The evidence pack of the latest audit. If that audit was part of a tour, the tour's earlier packs precede it. */
  readonly evidencePacks: readonly EvidencePackView[];
  /** The latest conflict that a visitor has created, or null if there has been none. */
  readonly conflict: ConflictView | null;
}

/** All figures that the page shows about one ledger. */
export type SessionFigures = Pick<RoomView, 'books' | 'traffic' | 'drill'>;

/** The signed archive with the history and the results of one session. */
export interface EvidencePackView {
  readonly fileName: string;
  readonly verdict: AuditVerdict;
  /** How the session's ledger has lost a site, or null if it had no drill. */
  readonly siteLoss: DrillView['how'] | null;
}

/** The payments of one second. */
export interface TrafficSecond {
  /** The time in whole seconds since the epoch. */
  readonly second: number;
  /** The number of payments that were settled. */
  readonly acknowledged: number;
  /** The number of payments that timed out while waiting for an outcome. */
  readonly failed: number;
}

/** The lung or lungs that a fault cuts. */
export type CutLung = 'p2p' | 'http' | 'both';

/** A fault that a visitor or the tour wants to inject. */
export type FaultRequest =
  /** Blocks all traffic to and from these nodes. */
  | {
      readonly kind: 'cut';
      readonly nodes: readonly string[];
      /** Whether `nodes` includes every node of the cluster. */
      readonly everywhere: boolean;
      readonly lung: CutLung;
    }
  /** Blocks the traffic between groups of nodes. */
  | { readonly kind: 'partition'; readonly groups: readonly (readonly string[])[]; readonly lung: CutLung }
  | { readonly kind: 'kill'; readonly node: string }
  | { readonly kind: 'freeze'; readonly node: string }
  /** Kills one process of the ledger. */
  | { readonly kind: 'kill-ledger'; readonly process: string };

/** A fault that has been injected. */
export interface FaultView {
  readonly id: number;
  readonly request: FaultRequest;
  /** The time at which the fault was injected. */
  readonly from: number;
  /** The time at which the fault was healed, or null while it is active. */
  readonly until: number | null;
  /** Whether the latest check confirmed that the fault has taken effect, or null before the first check. */
  readonly proven: boolean | null;
  /** The number of packets or chunks of data that the fault has dropped. */
  readonly dropped: number;
}

/** The content of one line of the event log. */
export type LogEntry =
  /** The demo has started with this number of nodes. */
  | { readonly type: 'started'; readonly nodes: number }
  /** These nodes have switched the lung that carries their data. */
  | {
      readonly type: 'mode';
      readonly nodes: readonly string[];
      readonly from: SyncMode;
      readonly to: SyncMode;
    }
  /** A node has become reachable or unreachable. */
  | { readonly type: 'reach'; readonly node: string; readonly reach: 'up' | 'down' }
  /** The number of different states among the nodes has changed. A count of 1 means that the nodes are in sync. */
  | { readonly type: 'states'; readonly count: number }
  /** A fault has been injected or healed. */
  | { readonly type: 'begun' | 'ended'; readonly request: FaultRequest }
  /** The server has checked whether a fault has taken effect. */
  | {
      readonly type: 'proof';
      readonly request: FaultRequest;
      readonly proven: boolean;
      readonly dropped: number;
    }
  /** A site has stopped or resumed settling payments. */
  | { readonly type: 'paying'; readonly site: string; readonly isPaying: boolean }
  /** The operator has taken over a lost site. */
  | { readonly type: 'takeover'; readonly result: TakeoverResult }
  /** A session has ended, and its audit has reached this verdict. */
  | { readonly type: 'audited'; readonly verdict: AuditVerdict }
  /** A session in which nobody did anything has ended because of its age. */
  | { readonly type: 'renewed' }
  /** After a fault was healed, these nodes received this number of records that they had missed. */
  | { readonly type: 'reconciled'; readonly nodes: readonly string[]; readonly records: number }
  /** A node has reported concurrent writes to a key. `siblings` counts the values besides the winner. */
  | { readonly type: 'conflict'; readonly key: string; readonly siblings: number }
  /** The conflict on a key has been resolved. */
  | { readonly type: 'settled'; readonly key: string }
  /** A visitor's write has ended. The outcome `info` means that it is unknown whether the write succeeded. */
  | {
      readonly type: 'written';
      readonly node: string;
      readonly key: string;
      readonly outcome: 'ok' | 'fail' | 'info';
      /** This is present if the node has stored the write without a majority. It counts the copies. */
      readonly unconfirmedCopies?: number | undefined;
    }
  /** A step of the tour has ended. */
  | {
      readonly type: 'tour';
      readonly step: TourStepName;
      readonly state: StepState;
    }
  /** The demo's server has run into an error. The detail has no translation, so only the terminal shows it. */
  | { readonly type: 'error'; readonly detail: string };

export type AuditVerdict = 'pass' | 'fail' | 'inconclusive';

export interface LogLine {
  readonly id: number;
  /** The time of the logged event. */
  readonly at: number;
  /** What the line reports. */
  readonly fact: LogEntry;
}

/** The steps of the tour, in order. demo/server/tour.ts implements and explains each step. */
export const TOUR_STEPS = [
  'cutP2p',
  'cutHttp',
  'kill',
  'killLedger',
  'split',
  'twice',
  'destroy',
  'takeOver',
  'destroyCutOff',
  'audit',
] as const;
export type TourStepName = (typeof TOUR_STEPS)[number];

/**
 * A step is first `waiting`, then `announced` while the audience reads its hypothesis, and then `running`. It ends with
 * a verdict, or as `skipped` if the tour is stopped.
 */
export type StepState = 'waiting' | 'announced' | 'running' | 'pass' | 'fail' | 'inconclusive' | 'skipped';

export interface TourStep {
  readonly name: TourStepName;
  readonly state: StepState;
  /** The name of the node that the step affects, or null if the step is not about a single node. */
  readonly node: string | null;
  readonly detail: StepDetail | null;
}

/** Additional information about the result of a step. */
export type StepDetail =
  /** The audit has passed, and has counted this number of settled payments. */
  | { readonly type: 'audited'; readonly transfers: number }
  /** `ms` is the longest pause between two settled payments at any site during the step. */
  | { readonly type: 'pause'; readonly ms: number }
  /** The operator has taken over the lost site. */
  | { readonly type: 'takeover'; readonly result: TakeoverResult }
  /** The takeover of a site that was connected until its destruction has lost a settled payment. */
  | { readonly type: 'lost-payment' }
  /** A site has stopped settling payments. */
  | { readonly type: 'stalled' }
  /** A checker has found a violation. */
  | { readonly type: 'violation' }
  /** The audit has found no violation, but cannot confirm every claim. */
  | { readonly type: 'undecided' }
  /** The step has thrown an error. */
  | { readonly type: 'error' };

export interface TourView {
  readonly running: boolean;
  readonly steps: readonly TourStep[];
}

/** The state of the ledger, as its payers experience it. */
export interface LedgerView {
  readonly sites: readonly SiteView[];
  /** The name of the one node that both sites use to confirm their payments. */
  readonly shared: string;
  /** Where the money is, or null until a ledger process has reported it. */
  readonly money: MoneyView | null;
  /** The measures of this session, or null until they cover some payments. */
  readonly measures: MeasuresView | null;
  readonly checks: readonly CheckView[];
  /**
   * Whether a site counts as frozen, because it has not responded to the other site's request for money. This state
   * lasts until a few seconds after a network cut has been healed.
   */
  readonly isFrozen: boolean;
  /** Whether payments are suspended, because the session is being audited or the next session is being opened. */
  readonly isClosed: boolean;
}

/** All money of the ledger, as one process has reported it at one moment. */
export interface MoneyView {
  /** The money that each site holds, summed over all accounts, by the name of the site. */
  readonly bySite: Readonly<Record<string, number>>;
  /** The money that one site has granted to the other site, which has not credited it yet. */
  readonly inTransit: number;
  /** The sum of the balances of all accounts. */
  readonly total: number;
}

/**
 * The measures of both sites together. gate/workloads/ledger/payment-measures.ts defines them. Shares are from 0 to 1.
 */
export interface MeasuresView {
  readonly settledCount: number;
  /** The number of payments that have had no outcome in time, whether or not they have got one since. */
  readonly lateCount: number;
  readonly availability: number;
  readonly availabilityTarget: number;
  readonly latency: { readonly p50Ms: number; readonly p95Ms: number; readonly p99Ms: number };
  /** The time within which a payer should learn the outcome. */
  readonly latencyLimitMs: number;
  readonly overLimitShare: number;
  /** The share of the payments that were refused because of a failure. */
  readonly systemRefusalShare: number;
  /** The share of the payments that a faultless system would also have refused. */
  readonly payerRefusalShare: number;
  readonly inDoubtCount: number;
  /** The number of payments that were sent in time, but were not accepted before their deadline. */
  readonly expiredCount: number;
}

/** A `waiting` process runs, but cannot settle payments, for example because it reaches too few nodes. */
export type ProcessState = 'serving' | 'waiting' | 'stopped';

export interface SiteView {
  readonly name: string;
  /** The names of the nodes that belong to this site alone. */
  readonly nodes: readonly string[];
  /** The site's ledger processes. */
  readonly processes: readonly { readonly name: string; readonly state: ProcessState }[];
  /** The most recently settled payments, newest first. */
  readonly recent: readonly {
    readonly id: string;
    readonly from: string;
    readonly to: string;
    readonly amount: number;
  }[];
  /** The number of payments that have no outcome yet. */
  readonly waiting: number;
  /** Whether the site has settled a payment recently. */
  readonly isPaying: boolean;
  /** The time since the site last settled a payment. */
  readonly pauseMs: number;
  /** The site's longest pause between two settled payments in this session. */
  readonly longestPauseMs: number;
}

/** The result of one checker for the session so far. */
export interface CheckView {
  readonly name: string;
  /** `unknown` means that the checker has found no violation, but has not seen enough of the session to pass it. */
  readonly verdict: 'pass' | 'fail' | 'unknown';
  /** The checker's own words for its first violation. */
  readonly violation?: string | undefined;
}

/**
 * Returns the two groups of a partition between the sites. The first group has the first site's own nodes, and the
 * second group has all other nodes.
 */
export function splitNodesBySite(room: RoomView): [string[], string[]] {
  const { books: ledger, cluster } = room;
  const firstSiteNodes = ledger?.sites[0]?.nodes ?? [];
  const allNodes = cluster.nodes.map((node) => node.name);
  const otherNodes = allNodes.filter((name) => !firstSiteNodes.includes(name));
  return [[...firstSiteNodes], otherNodes];
}

export interface DrillView {
  readonly site: string;
  /**
   * A `connected` site is destroyed together with its links, and a `destroyed` site after it has paid behind a cut. An
   * `isolated` site keeps running behind a cut, although the operator takes it for lost.
   */
  readonly how: 'connected' | 'destroyed' | 'isolated';
  /** In the stage `returned`, the cut has healed, and the old processes of an isolated site have stopped. */
  readonly stage: 'lost' | 'taken-over' | 'returned';
  /** This is null until the new site has settled a payment, and the lost payments have been listed. */
  readonly result: TakeoverResult | null;
}

export interface TakeoverResult extends LossesView {
  /** The time from the operator's command to the first payment that the new site has settled. */
  readonly recoveryMs: number;
  /** The time from the loss to that payment, which includes the time that the operator took to decide. */
  readonly outageMs: number;
}

export interface LossesView {
  /** The number of settled payments that the new site lacks, although their payers have receipts. */
  readonly lostCount: number;
  readonly lostAmount: number;
  /** The earliest of those payments. */
  readonly firstLostPayments: readonly LostPaymentView[];
}

interface LostPaymentView {
  readonly id: string;
  readonly from: string;
  readonly to: string;
  readonly amount: number;
}

/** The progress of a `spend` command, in which the payer Zeca tries to spend his whole balance. */
export interface SpendingView {
  /** `far` pays at the site that does not hold his money, and `twice` pays at both sites at once. */
  readonly kind: 'far' | 'twice';
  readonly amount: number;
  readonly attempts: readonly PaymentAttempt[];
  /** Whether all attempts have ended. */
  readonly isOver: boolean;
}

/** Zeca's payment at one site. */
export interface PaymentAttempt {
  readonly site: string;
  /** The account that receives the money. */
  readonly to: string;
  /**
   * The ledger's response. These values need an explanation:
   *
   * - `funds-unreachable`: The site lacks the money, and cannot reach the other site to request it.
   * - `id-reused`: The payment's id already belongs to a different payment.
   * - `archived`: The id is so old that the site no longer remembers its outcome.
   */
  readonly outcome:
    | 'pending'
    | 'settled'
    | 'no-funds'
    | 'funds-unreachable'
    | 'expired'
    | 'id-reused'
    | 'archived';
  /** The ledger's receipt for the outcome, or null while there is none. */
  readonly receipt: ReceiptView | null;
}

/** The ledger's signed proof of a payment's outcome. */
export interface ReceiptView {
  /** The id of the payment. */
  readonly id: string;
  /** The account that pays. */
  readonly from: string;
  readonly amount: number;
  /** The number of the entry in the site's chain that has decided the payment. */
  readonly entry: number;
  /** The time at which the site accepted the payment. */
  readonly acceptedAt: number;
  /** Whether the receipt says that no node outside the site has the payment. */
  readonly isSiteOnly: boolean;
  readonly json: string;
  /** Whether the ledger's `receipt` command has verified the receipt. */
  readonly isValid: boolean;
}

/** The result of concurrent writes to one key. */
export interface ConflictView {
  readonly key: string;
  /** The value that a read returns. */
  readonly winner: string;
  /** The other concurrent values, which the nodes keep too. */
  readonly siblings: readonly string[];
  /** The names of the nodes that report this winner and these siblings. */
  readonly agreeing: readonly string[];
  /** Whether the conflict has been resolved, so that only one value remains. */
  readonly settled: boolean;
}

/**
 * An event that changes the `RoomView`. It is either an event of the cluster or an event of the control room itself.
 */
export type RoomEvent = ViewEvent | ({ readonly at: number } & RoomChange);

/** An event of the control room itself, without its time. */
type RoomChange =
  /** A fault has been injected. */
  | { readonly type: 'begun'; readonly fault: FaultView }
  /** The server has checked whether the fault with this id has taken effect. */
  | {
      readonly type: 'proof';
      readonly id: number;
      readonly proven: boolean;
      readonly dropped: number;
    }
  /** The fault with this id has been healed. */
  | { readonly type: 'ended'; readonly id: number }
  // Each of the next events replaces the field of `RoomView` that has the same name.
  | { readonly type: 'runningCommands'; readonly runningCommands: readonly Command[] }
  | { readonly type: 'tour'; readonly tour: TourView }
  | { readonly type: 'books'; readonly books: LedgerView }
  | { readonly type: 'zeca'; readonly zeca: SpendingView }
  | { readonly type: 'drill'; readonly drill: DrillView | null }
  /** A payment at this node's site has been settled (`acknowledged`), or has become late (`failed`). */
  | { readonly type: 'write'; readonly node: string; readonly outcome: 'acknowledged' | 'failed' }
  /** A new ledger is about to start. */
  | { readonly type: 'session-opening' }
  /** The session's audit has ended. `losses` lists the payments that its takeover has lost, if it had one. */
  | {
      readonly type: 'session-audited';
      readonly verdict: AuditVerdict;
      readonly losses: LossesView;
      readonly packFileName: string;
    }
  | { readonly type: 'conflict'; readonly conflict: ConflictView }
  /** Adds a line to the event log. */
  | { readonly type: 'fact'; readonly fact: LogEntry };
