/**
 * Declares all texts of the demo's page (the control room). page-texts.en.ts provides them in English, and
 * page-texts.pt.ts in Portuguese. A text that depends on values is a function.
 *
 * The page shows a cluster of nodes, and a payment ledger that runs on that cluster at two sites. A lung is one of a
 * node's two transports, P2P or HTTP.
 */
import type {
  Attempt,
  CutLung,
  FaultRequest,
  LogFact,
  StepDetail,
  StepState,
  ZecaView,
  TourStepName,
} from '../room/model.ts';
import type { Situation } from '../room/situation.ts';
import type { Figures } from './format.ts';

export interface PageWords {
  // The header and the state of the connection.
  readonly room: string;
  readonly connecting: string;
  readonly stale: string;
  readonly live: string;
  readonly tour: string;
  readonly stopTour: string;
  readonly evidence: string;
  readonly auditing: string;
  /** Summarises whether the sites settle payments, given the names of the sites that do not. */
  readonly paying: (stalledSites: readonly string[]) => string;
  /** The label of the button that switches the language. The label is written in the other language. */
  readonly language: string;
  /** The label of the button that switches the theme, keyed by the current theme. */
  readonly theme: Readonly<Record<'dark' | 'light', string>>;
  /** Summarises whether the nodes are in sync, given how many different states they hold. */
  readonly states: (stateCount: number) => string;
  readonly answering: (upCount: number, totalCount: number) => string;
  /** Names the transport that currently carries the cluster's data. */
  readonly carries: Readonly<Record<'P2P' | 'HTTP' | 'MIXED' | 'NONE', string>>;

  // The tabs of the main panel. The `lattice` tab shows the cluster as a graph.
  readonly views: string;
  readonly lattice: string;
  readonly payments: string;
  readonly table: string;

  // The cluster graph.
  /** The entries of the legend. `gossip` explains the P2P edges, and `warm` the HTTP edges that are on standby. */
  readonly legend: Readonly<Record<'gossip' | 'http' | 'warm' | 'colour', string>>;
  /** Describes a node for screen readers. */
  readonly nodeLabel: (node: NodeSummary) => string;
  readonly stateLetter: (letter: string) => string;
  /** The names of the problems that a node can have. */
  readonly conditions: Readonly<
    Record<'killed' | 'frozen' | 'down' | 'starting' | 'cutP2p' | 'cutHttp' | 'cutBoth', string>
  >;
  readonly search: string;

  // The headings and buttons of the control panel.
  readonly target: string;
  readonly everyNode: string;
  readonly cut: string;
  readonly cutLung: Readonly<Record<CutLung, string>>;
  readonly process: string;
  readonly kill: string;
  readonly freeze: string;
  readonly restart: string;
  readonly network: string;
  readonly zone: string;
  readonly cutZone: string;
  readonly partition: string;
  readonly healAll: string;
  readonly data: string;
  readonly write: string;
  readonly conflict: string;

  // The list of active faults.
  readonly faults: string;
  readonly noFaults: string;
  readonly faultName: (request: FaultRequest) => string;
  readonly heal: string;
  /** Reports how many packets or chunks of data a fault has dropped. */
  readonly keptBack: (formattedCount: string) => string;
  readonly proven: string;
  readonly unproven: string;

  // The forms that partition the cluster and write a value.
  readonly sides: string;
  /** Returns the name of the first (0) or second (1) side of a partition. */
  readonly side: (index: number) => string;
  readonly drawHint: string;
  readonly draw: string;
  readonly apply: string;
  readonly cancel: string;
  readonly key: string;
  readonly value: string;

  // The card that shows a conflict between concurrent writes.
  /** The note beside the value that wins the conflict. */
  readonly winner: string;
  /** The note beside each of the other values, which the nodes keep too. */
  readonly siblings: string;
  readonly agreeing: (nodeCount: number) => string;
  readonly settle: string;
  readonly settled: string;

  // The chart of payments, and the panel with the longest pauses between payments.
  readonly traffic: string;
  readonly acknowledged: string;
  readonly failed: string;
  readonly perSecond: string;
  readonly lastSeconds: (seconds: number) => string;
  /** Describes the chart for screen readers. Both arguments are formatted numbers. */
  readonly trafficLabel: (settledPerSecond: string, lateCount: string) => string;
  readonly longestPause: string;
  readonly pauseMeans: string;

  // The content of the payments tab.
  readonly story: PaymentsViewTexts;

  // The column headings of the table of nodes.
  readonly node: string;
  readonly mode: string;
  readonly state: string;
  readonly root: string;
  readonly peers: string;
  readonly keys: string;
  readonly writes: string;
  readonly arrivals: string;
  readonly condition: string;

  // The event log.
  readonly log: string;
  readonly fact: (entry: LogFact, formatter: Figures) => string;

  // The guided tour.
  /** Has one function for each step, which takes the name of the node that the step affects. */
  readonly step: Readonly<Record<TourStepName, (nodeName: string) => TourStepTexts>>;
  readonly verdict: Readonly<Record<StepState, string>>;
  readonly hypothesis: string;
  readonly detail: (detail: StepDetail, formatter: Figures) => string;
  readonly tourEnded: (passedCount: number, totalCount: number) => string;

  // The error message for a failed command.
  readonly close: string;
}

/** The texts of the payments tab. Zeca is the payer whom visitors control. */
interface PaymentsViewTexts {
  readonly now: (situation: Situation, formatter: Figures) => string;
  readonly site: (name: string) => string;
  /** The word before the amount of money that a site holds. */
  readonly holds: string;
  /** The label of the list of a site's nodes and ledger processes. */
  readonly machines: string;
  /** The note below the node that both sites use. */
  readonly shared: string;
  /** The note on a link between a site and the shared node, while that link is cut. */
  readonly cut: string;
  readonly process: (processNumber: number) => string;
  /** Describes what a click on a ledger process does, which is to start or to kill it. */
  readonly toggleProcess: (isKilled: boolean) => string;
  readonly waiting: (formattedCount: string) => string;
  readonly split: string;
  readonly join: string;
  /** The labels of the buttons that make Zeca pay. */
  readonly spend: Readonly<Record<ZecaView['kind'], string>>;
  /** Invites the visitor to make Zeca pay. It is shown until his first payment. */
  readonly invitation: string;
  /** Has one function for each kind of payment, which describes what Zeca is trying to do. */
  readonly tries: Readonly<Record<ZecaView['kind'], (formattedAmount: string) => string>>;
  readonly outcome: Readonly<Record<Attempt['outcome'], string>>;
  readonly receipt: string;
  readonly invalid: string;
  readonly checked: string;
  /** The claim that each of the ledger's checkers tests, keyed by the checker's name. */
  readonly checks: Readonly<Record<string, string>>;
}

interface TourStepTexts {
  readonly title: string;
  /** What the step expects to happen. */
  readonly hypothesis: string;
  /** What the step has demonstrated. This text replaces the hypothesis once the step has passed. */
  readonly shown: string;
}

/** The facts about a node that its description for screen readers contains. */
export interface NodeSummary {
  readonly name: string;
  /** The lung that carries the node's data, or an empty string if that is unknown. */
  readonly mode: string;
  /** The letter that all nodes with the same records share, or an empty string if the node's state is unknown. */
  readonly letter: string;
  readonly p2p: number;
  readonly http: number;
  /** The translated name of the node's problem, or null if it has none. */
  readonly condition: string | null;
}

/** The phrases from which `describeFault` builds the name of a fault. Each language provides its own. */
export interface FaultWords {
  /** Replaces the list of nodes if a fault affects the whole cluster. */
  readonly everywhere: string;
  readonly cut: (lung: CutLung, nodeList: string) => string;
  readonly partition: (lung: CutLung, groupList: string) => string;
  readonly kill: (name: string) => string;
  readonly freeze: (name: string) => string;
}

/** Returns a short name for a fault, such as "node1 killed". */
export function describeFault(request: FaultRequest, texts: FaultWords): string {
  switch (request.kind) {
    case 'cut': {
      const nodeList = request.everywhere ? texts.everywhere : request.nodes.join(', ');
      return texts.cut(request.lung, nodeList);
    }
    case 'partition': {
      const nodeLists = request.groups.map((group) => group.join(', '));
      return texts.partition(request.lung, nodeLists.join(' | '));
    }
    case 'kill':
      return texts.kill(request.node);
    case 'kill-ledger':
      return texts.kill(request.process);
    case 'freeze':
      return texts.freeze(request.node);
  }
}
