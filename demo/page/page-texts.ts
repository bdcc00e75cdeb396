/**
 * Declares all texts of the demo's page (the control room). page-texts.en.ts provides them in English, and
 * page-texts.pt.ts in Portuguese. A text that depends on values is a function.
 *
 * The page shows a cluster of nodes, and a payment ledger that runs on that cluster at two sites. A lung is one of a
 * node's two transports, P2P or HTTP.
 */
import type { SyncMode } from '../../node/protocol/events.ts';
import type { Command } from '../room/commands.ts';
import type {
  PaymentAttempt,
  CutLung,
  EvidencePackView,
  FaultRequest,
  LogEntry,
  StepDetail,
  StepState,
  SpendingView,
  TourStepName,
} from '../room/model.ts';
import type { Situation } from '../room/situation.ts';
import type { NumberFormatter } from './number-formatter.ts';

export interface PageTexts {
  // The header and the state of the connection.
  readonly pageTitle: string;
  readonly connecting: string;
  readonly connectionLost: string;
  readonly live: string;
  readonly startTourButton: string;
  readonly stopTourButton: string;
  readonly evidenceButton: string;
  /** The list of a tour's evidence packs. */
  readonly evidenceDialog: {
    readonly explanation: string;
    readonly describePack: (ledgerNumber: number, pack: EvidencePackView) => string;
  };
  readonly auditing: string;
  /** Summarises whether the sites settle payments, given the names of the sites that do not. */
  readonly describePaymentStatus: (stalledSites: readonly string[]) => string;
  /** The label of the button that switches the language. The label is written in the other language. */
  readonly languageButton: string;
  /** The label of the button that switches the theme, keyed by the current theme. */
  readonly themeButton: Readonly<Record<'dark' | 'light', string>>;
  /** Summarises whether the nodes are in sync, given how many different states they hold. */
  readonly describeSyncStatus: (stateCount: number) => string;
  readonly describeNodesUp: (upCount: number, totalCount: number) => string;
  /** Names the transport that currently carries the cluster's data. */
  readonly activeTransport: Readonly<Record<'P2P' | 'HTTP' | 'MIXED' | 'NONE', string>>;

  // The tabs of the main panel. The `lattice` tab shows the cluster as a graph.
  readonly tabsLabel: string;
  readonly lattice: string;
  readonly payments: string;
  readonly table: string;
  readonly drill: string;
  readonly limits: string;

  // The tab that states what the ledger does not do.
  readonly limitsIntroduction: string;
  readonly limitDescriptions: readonly { readonly title: string; readonly explanation: string }[];

  // The cluster graph.
  /** The entries of the legend. `gossip` explains the P2P edges, and `warm` the HTTP edges that are on standby. */
  readonly legend: Readonly<Record<'gossip' | 'http' | 'warm' | 'colour', string>>;
  /** Describes a node for screen readers. */
  readonly describeNode: (node: NodeSummary) => string;
  /** Names a group of nodes that hold the same records, such as "State A". */
  readonly formatStateName: (letter: string) => string;
  /** The names of the problems that a node can have. */
  readonly conditions: Readonly<
    Record<'killed' | 'frozen' | 'down' | 'starting' | 'cutP2p' | 'cutHttp' | 'cutBoth', string>
  >;
  readonly modes: Readonly<Record<SyncMode, string>>;
  readonly searchPlaceholder: string;

  // The headings and buttons of the control panel.
  /** The label of the selector for the node that the next fault hits. */
  readonly target: string;
  readonly allNodes: string;
  readonly cutHeading: string;
  readonly lungButtons: Readonly<Record<CutLung, string>>;
  readonly processHeading: string;
  readonly kill: string;
  readonly freeze: string;
  readonly restart: string;
  readonly networkHeading: string;
  readonly zone: string;
  readonly isolateZoneHeading: string;
  readonly partitionButton: string;
  readonly healAllButton: string;
  readonly dataHeading: string;
  readonly writeButton: string;
  readonly createConflictButton: string;

  // The list of active faults.
  readonly activeFaultsHeading: string;
  readonly noFaults: string;
  /** Names the running action for which the other fault buttons are disabled. */
  readonly describeRunningCommand: (command: Command) => string;
  readonly describeFault: (request: FaultRequest) => string;
  readonly healButton: string;
  /** Reports how many packets or chunks of data a fault has dropped. */
  readonly describeDroppedCount: (formattedCount: string) => string;
  readonly verified: string;
  readonly notVerified: string;

  // The forms that partition the cluster and write a value.
  readonly partitionHint: string;
  /** Returns the name of the first (0) or second (1) side of a partition. */
  readonly getSideName: (index: number) => string;
  /** Explains how to split the cluster by drawing a line through the graph. */
  readonly drawHint: string;
  readonly drawButton: string;
  readonly applyPartitionButton: string;
  readonly cancelButton: string;
  readonly key: string;
  /** The key that the form suggests. */
  readonly exampleKey: string;
  readonly value: string;

  // The card that shows a conflict between concurrent writes.
  /** The note beside the value that wins the conflict. */
  readonly winnerNote: string;
  /** The note beside each of the other values, which the nodes keep too. */
  readonly siblingNote: string;
  readonly describeAgreement: (nodeCount: number) => string;
  readonly resolveConflictButton: string;
  readonly conflictResolvedNote: string;

  // The chart of payments, and the panel with the measures.
  readonly chartTitle: string;
  /** The title while the chart still shows the ledger that was just audited. */
  readonly closedChartTitle: string;
  readonly settledPayments: string;
  /** The label of the payments that had no outcome in time. */
  readonly latePayments: string;
  readonly perSecond: string;
  readonly describeTimeWindow: (seconds: number) => string;
  /** Describes the chart for screen readers. Both arguments are formatted numbers. */
  readonly describeChart: (settledCount: string, lateCount: string) => string;
  readonly measures: MeasuresPanelTexts;

  // The content of the payments tab.
  readonly paymentsView: PaymentsViewTexts;
  readonly drillView: DrillViewTexts;
  readonly receiptDialog: ReceiptDialogTexts;

  // The column headings of the table of nodes.
  readonly node: string;
  readonly mode: string;
  readonly state: string;
  /** The column with the hash of a node's state. */
  readonly root: string;
  readonly peers: string;
  readonly keys: string;
  /** The column that counts the received records by how they arrived. */
  readonly arrivals: string;
  readonly condition: string;

  // The event log.
  readonly logHeading: string;
  readonly describeLogEntry: (entry: LogEntry, formatter: NumberFormatter) => string;

  // The guided tour.
  /** Has one function for each step, which takes the name of the node that the step affects. */
  readonly describeStep: Readonly<Record<TourStepName, (nodeName: string) => TourStepTexts>>;
  readonly stepStates: Readonly<Record<StepState, string>>;
  /** The label of what a step expects to happen. */
  readonly hypothesis: string;
  readonly describeStepDetail: (detail: StepDetail, formatter: NumberFormatter) => string;
  readonly describeTourResult: (passedCount: number, totalCount: number) => string;

  // The error message for a failed command.
  readonly commandFailures: Readonly<Record<'unreachable' | 'invalid' | 'forbidden' | 'crashed', string>>;
  readonly closeButton: string;
}

/** The texts of the payments tab. Zeca is a fictional customer. Visitors press buttons to make him send payments. */
interface PaymentsViewTexts {
  readonly describeSituation: (situation: Situation, formatter: NumberFormatter) => string;
  readonly getSiteName: (name: string) => string;
  /** The word before the amount of money that a site holds. */
  readonly moneyLabel: string;
  /** The label of the money that is on its way from one site to the other. */
  readonly inTransitLabel: string;
  readonly totalLabel: string;
  /** The label of the list of a site's nodes and ledger processes. */
  readonly machinesLabel: string;
  /** The note below the node that both sites use. */
  readonly sharedNodeNote: string;
  /** The note on the direct link between the sites. `cutLinkNote` replaces it while that link is cut. */
  readonly directLinkNote: string;
  readonly cutLinkNote: string;
  readonly formatProcessName: (processNumber: number) => string;
  /** The note on a ledger process that runs, but cannot settle payments. */
  readonly waitingProcessNote: string;
  /** Describes what a click on a ledger process does, which is to start or to kill it. */
  readonly describeProcessAction: (isKilled: boolean) => string;
  readonly describeWaitingPayments: (formattedCount: string) => string;
  readonly cutSitesButton: string;
  readonly healCutButton: string;
  /** The labels of the buttons that make Zeca pay. */
  readonly spendButtons: Readonly<Record<SpendingView['kind'], string>>;
  /** Invites the visitor to make Zeca pay. It is shown until his first payment. */
  readonly invitation: string;
  /** Has one function for each kind of payment, which describes what Zeca is trying to do. */
  readonly describeAttempt: Readonly<Record<SpendingView['kind'], (formattedAmount: string) => string>>;
  readonly outcomes: Readonly<Record<PaymentAttempt['outcome'], string>>;
  readonly receipt: string;
  readonly invalidReceipt: string;
  readonly checksHeading: string;
  /** The claim that each of the ledger's checkers tests, keyed by the checker's name. */
  readonly checks: Readonly<Record<string, string>>;
}

/** The texts of the drill in which the ledger loses its north site. */
interface DrillViewTexts {
  readonly destroyConnectedButton: string;
  readonly destroyButton: string;
  readonly isolateButton: string;
  readonly takeOverButton: string;
  readonly returnButton: string;
  /** Explains the drill. It is shown until the drill has a result. */
  readonly explanation: string;
  /** The note on the site once it has been taken over. */
  readonly successorNote: string;
  readonly recoveryLabel: string;
  readonly describeOutage: (formattedDuration: string) => string;
  readonly lostLabel: string;
  readonly describeLostAmount: (formattedAmount: string) => string;
  /** Opens the dialog with the lost payments. The next two texts appear in that dialog. */
  readonly listButton: string;
  readonly lossExplanation: string;
  readonly describeOmittedPayments: (formattedCount: string) => string;
}

export interface MeasureTexts {
  readonly label: string;
  readonly definition: string;
}

/** The texts of the panel with the measures. A note stands below a figure. The functions take formatted numbers. */
interface MeasuresPanelTexts {
  readonly heading: string;
  /** The heading while the panel still shows the ledger that was just audited. */
  readonly closedHeading: string;
  readonly availability: MeasureTexts;
  readonly describeTarget: (percentage: string) => string;
  readonly latency: MeasureTexts;
  readonly describeOverLimit: (seconds: string) => MeasureTexts;
  readonly overLimitNote: string;
  readonly refused: MeasureTexts;
  readonly describePayerRefusals: (percentage: string) => string;
  readonly inDoubt: MeasureTexts;
  readonly inDoubtNote: string;
  readonly expired: MeasureTexts;
  readonly expiredNote: string;
  readonly longestPause: MeasureTexts;
}

/** The labels of a receipt's fields, and the other texts of the dialog that shows a receipt. */
interface ReceiptDialogTexts {
  readonly outcome: string;
  readonly amount: string;
  readonly payer: string;
  readonly payee: string;
  readonly acceptedAt: string;
  readonly site: string;
  /** The label of the place where the payment is stored. The next two texts are its values. */
  readonly copies: string;
  readonly offsite: string;
  readonly siteOnly: string;
  readonly entry: string;
  readonly id: string;
  readonly validNote: string;
  readonly downloadButton: string;
}

interface TourStepTexts {
  readonly title: string;
  /** What the step expects to happen. */
  readonly hypothesis: string;
  /** What the step has demonstrated. This text replaces the hypothesis once the step has passed. */
  readonly conclusion: string;
}

/** The facts about a node that its description for screen readers contains. */
export interface NodeSummary {
  readonly name: string;
  /** The lung that carries the node's data, or an empty string if that is unknown. */
  readonly mode: string;
  /** The letter that all nodes with the same records share, or an empty string if the node's state is unknown. */
  readonly groupLetter: string;
  readonly p2pPeerCount: number;
  readonly httpPeerCount: number;
  /** The translated name of the node's problem, or null if it has none. */
  readonly condition: string | null;
}

/** The phrases from which `describeFault` builds the name of a fault. Each language provides its own. */
export interface FaultTexts {
  /** Replaces the list of nodes if a fault affects the whole cluster. */
  readonly allNodes: string;
  readonly describeCut: (lung: CutLung, nodeList: string) => string;
  readonly describePartition: (lung: CutLung, groupList: string) => string;
  readonly describeKill: (name: string) => string;
  readonly describeFreeze: (name: string) => string;
}

/** Returns a short name for a fault, such as "node1 killed". */
export function describeFault(request: FaultRequest, texts: FaultTexts): string {
  switch (request.kind) {
    case 'cut': {
      const nodeList = request.everywhere ? texts.allNodes : request.nodes.join(', ');
      return texts.describeCut(request.lung, nodeList);
    }
    case 'partition': {
      const nodeLists = request.groups.map((group) => group.join(', '));
      return texts.describePartition(request.lung, nodeLists.join(' | '));
    }
    case 'kill':
      return texts.describeKill(request.node);
    case 'kill-ledger':
      return texts.describeKill(request.process);
    case 'freeze':
      return texts.describeFreeze(request.node);
  }
}
