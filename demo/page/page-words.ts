/** All texts of the page. page-words.en.ts and page-words.pt.ts provide them in each language. */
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
  readonly room: string;
  readonly connecting: string;
  readonly stale: string;
  readonly live: string;
  readonly tour: string;
  readonly stopTour: string;
  readonly evidence: string;
  readonly auditing: string;
  /** @param down the sites that do not */
  readonly paying: (down: readonly string[]) => string;
  readonly language: string;
  readonly theme: Readonly<Record<'dark' | 'light', string>>;
  readonly views: string;
  readonly lattice: string;
  readonly payments: string;
  readonly table: string;
  readonly states: (count: number) => string;
  readonly answering: (up: number, all: number) => string;
  readonly carries: Readonly<Record<'P2P' | 'HTTP' | 'MIXED' | 'NONE', string>>;
  readonly legend: Readonly<Record<'gossip' | 'http' | 'warm' | 'colour', string>>;
  readonly nodeLabel: (node: NodeWords) => string;
  readonly stateLetter: (letter: string) => string;
  readonly conditions: Readonly<
    Record<'killed' | 'frozen' | 'down' | 'starting' | 'cutP2p' | 'cutHttp' | 'cutBoth', string>
  >;
  readonly target: string;
  readonly everyNode: string;
  readonly search: string;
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
  readonly settle: string;
  readonly faults: string;
  readonly noFaults: string;
  readonly heal: string;
  readonly keptBack: (count: string) => string;
  readonly proven: string;
  readonly unproven: string;
  readonly sides: string;
  readonly side: (index: number) => string;
  readonly drawHint: string;
  readonly draw: string;
  readonly apply: string;
  readonly cancel: string;
  readonly key: string;
  readonly value: string;
  readonly siblings: string;
  readonly winner: string;
  readonly agreeing: (count: number) => string;
  readonly settled: string;
  readonly traffic: string;
  readonly acknowledged: string;
  readonly failed: string;
  readonly perSecond: string;
  readonly lastSeconds: (seconds: number) => string;
  readonly trafficLabel: (rate: string, failed: string) => string;
  readonly longestPause: string;
  readonly pauseMeans: string;
  readonly log: string;
  readonly story: StoryWords;
  readonly node: string;
  readonly mode: string;
  readonly state: string;
  readonly root: string;
  readonly peers: string;
  readonly keys: string;
  readonly writes: string;
  readonly arrivals: string;
  readonly condition: string;
  readonly faultName: (request: FaultRequest) => string;
  readonly fact: (fact: LogFact, figures: Figures) => string;
  readonly step: Readonly<Record<TourStepName, (node: string) => StepWords>>;
  readonly verdict: Readonly<Record<StepState, string>>;
  readonly hypothesis: string;
  readonly detail: (detail: StepDetail, figures: Figures) => string;
  readonly tourEnded: (passed: number, all: number) => string;
  readonly close: string;
}

interface StoryWords {
  readonly now: (situation: Situation, figures: Figures) => string;
  readonly site: (name: string) => string;
  readonly holds: string;
  readonly machines: string;
  readonly shared: string;
  readonly cut: string;
  readonly process: (number: number) => string;
  readonly toggleProcess: (isKilled: boolean) => string;
  readonly waiting: (count: string) => string;
  readonly split: string;
  readonly join: string;
  readonly spend: Readonly<Record<ZecaView['kind'], string>>;
  readonly invitation: string;
  readonly tries: Readonly<Record<ZecaView['kind'], (money: string) => string>>;
  readonly outcome: Readonly<Record<Attempt['outcome'], string>>;
  readonly receipt: string;
  readonly invalid: string;
  readonly checked: string;
  /** by the name of the checker */
  readonly checks: Readonly<Record<string, string>>;
}

interface StepWords {
  readonly title: string;
  readonly hypothesis: string;
  /** shown once the step has passed */
  readonly shown: string;
}

interface NodeWords {
  readonly name: string;
  readonly mode: string;
  readonly letter: string;
  readonly p2p: number;
  readonly http: number;
  readonly condition: string | null;
}

/** One sentence per kind of fault; each language provides its own. */
export interface FaultWords {
  readonly everywhere: string;
  readonly cut: (lung: CutLung, nodes: string) => string;
  readonly partition: (lung: CutLung, groups: string) => string;
  readonly kill: (node: string) => string;
  readonly freeze: (node: string) => string;
}

export function describeFault(request: FaultRequest, words: FaultWords): string {
  switch (request.kind) {
    case 'cut':
      return words.cut(request.lung, request.everywhere ? words.everywhere : request.nodes.join(', '));
    case 'partition':
      return words.partition(request.lung, request.groups.map((group) => group.join(', ')).join(' | '));
    case 'kill':
      return words.kill(request.node);
    case 'kill-ledger':
      return words.kill(request.process);
    case 'freeze':
      return words.freeze(request.node);
  }
}
