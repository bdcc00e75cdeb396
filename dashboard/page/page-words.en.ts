/** The page in English. */
import type { CutLung, FaultDeed, LogFact } from '../room/model.ts';
import type { Figures } from './format.ts';
import { wordDeed } from './page-words.ts';
import type { DeedWords, PageWords } from './page-words.ts';

const LUNGS: Readonly<Record<CutLung, string>> = { p2p: 'P2P', http: 'HTTP', both: 'P2P and HTTP' };

const DEEDS: DeedWords = {
  everywhere: 'all nodes',
  cut: (lung, nodes) => `${LUNGS[lung]} cut · ${nodes}`,
  partition: (lung, groups) => `Partition${lung === 'both' ? '' : ` of ${LUNGS[lung]}`} · ${groups}`,
  kill: (node) => `${node} killed`,
  freeze: (node) => `${node} frozen`,
};

const deed = (one: FaultDeed): string => wordDeed(one, DEEDS);

const nodesOf = (nodes: readonly string[]): string =>
  nodes.length === 1 ? (nodes[0] ?? '') : `${nodes.length} nodes`;

export const ENGLISH: PageWords = {
  room: 'Control room',
  connecting: 'Connecting to the lab …',
  stale: 'Connection to the lab lost. What you see is old. Reconnecting …',
  live: 'live',
  tour: 'Start the tour',
  stopTour: 'Stop the tour',
  evidence: 'Evidence',
  language: 'Mudar para português',
  theme: { dark: 'Light theme', light: 'Dark theme' },
  views: 'Views',
  lattice: 'Lattice',
  bank: 'Bank',
  table: 'Table',
  states: (count) => (count === 1 ? 'In sync' : `${count} different states`),
  answering: (up, all) => `${up} of ${all} nodes up`,
  carries: {
    P2P: 'data over P2P',
    HTTP: 'data over HTTP',
    MIXED: 'data over P2P and HTTP',
    NONE: 'no data exchange',
  },
  legend: {
    gossip: 'data over P2P',
    http: 'data over HTTP',
    warm: 'HTTP on standby',
    colour: 'same colour: same state',
  },
  nodeLabel: (node) =>
    [
      node.name,
      node.condition,
      node.condition === null || node.mode !== '' ? `mode ${node.mode}` : null,
      node.letter === '' ? null : `state ${node.letter}`,
      `${node.p2p} peers over P2P, ${node.http} over HTTP`,
    ]
      .filter((part) => part !== null)
      .join('; '),
  stateLetter: (letter) => `State ${letter}`,
  conditions: {
    killed: 'killed',
    frozen: 'frozen',
    down: 'no answer',
    starting: 'starting',
    cutP2p: 'P2P cut',
    cutHttp: 'HTTP cut',
    cutBoth: 'isolated',
  },
  target: 'Target',
  everyNode: 'all',
  search: 'Find a node',
  cut: 'Cut',
  cutLung: { p2p: 'P2P', http: 'HTTP', both: 'Both' },
  process: 'Process',
  kill: 'Kill',
  freeze: 'Freeze',
  restart: 'Restart',
  network: 'Network',
  zone: 'Zone',
  cutZone: 'Cut off zone',
  partition: 'Partition …',
  healAll: 'Heal all',
  data: 'Data',
  write: 'Write …',
  conflict: 'Create a conflict',
  settle: 'Resolve it',
  faults: 'Active faults',
  noFaults: 'None',
  heal: 'Heal',
  keptBack: (count) => `${count} dropped`,
  proven: 'verified',
  unproven: 'not verified',
  sides: 'Two sides that cannot reach each other',
  side: (index) => (index === 0 ? 'A' : 'B'),
  drawHint: 'Draw a line through the lattice to split it. Escape cancels.',
  draw: 'Draw it',
  apply: 'Partition',
  cancel: 'Cancel',
  key: 'Key',
  value: 'Value',
  siblings: 'kept as well',
  winner: 'shown on every node',
  agreeing: (count) => `${count} nodes agree`,
  settled: 'resolved: one value again',
  traffic: 'Writes',
  acknowledged: 'acknowledged',
  failed: 'failed',
  perSecond: '/s',
  lastSeconds: (seconds) => `last ${seconds} s`,
  trafficLabel: (rate, failed) =>
    `Writes per second, last two minutes: ${rate} acknowledged, ${failed} failed`,
  recovery: 'Recovery',
  recovering: 'recovering …',
  noRecovery: 'No fault yet',
  recoveredFrom: (what) => `after: ${what}`,
  afterHeal: (what) => `after healing: ${what}`,
  principle: 'PFMI principle 17: resume within two hours',
  times: (factor) => `${factor}× faster than the two-hour limit`,
  log: 'Event log',
  sum: 'Sum of all accounts',
  onEveryNode: 'the same on every node that answers',
  sumBroken: 'does not match the amount issued',
  sumUnknown: 'no node can be read now',
  account: 'Account',
  balance: 'Balance',
  transfers: 'Transfers',
  missing: 'Missing',
  lastTransfers: 'Last transfers',
  via: 'via',
  unlike: 'nodes differ',
  node: 'Node',
  mode: 'Mode',
  state: 'State',
  root: 'Root',
  peers: 'Peers P2P / HTTP',
  keys: 'Keys',
  writes: 'Writes',
  arrivals: 'Received by gossip / push / sync',
  condition: 'Condition',
  deed,
  fact: wordFact,
  step: {
    steady: () => ({
      title: 'Steady state',
      hypothesis:
        'Clients send transfers to all nodes. Gossip replicates them, and every node has the same state.',
      shown: 'All nodes used P2P and had the same state. No request failed.',
    }),
    cutP2p: () => ({
      title: 'P2P outage',
      hypothesis: 'P2P is cut on every node. HTTP takes over within seconds, and clients notice nothing.',
      shown: 'HTTP took over, and the nodes stayed in sync. No request failed.',
    }),
    cutHttp: () => ({
      title: 'HTTP outage',
      hypothesis:
        'P2P is back, and HTTP between the nodes is cut. P2P carries on, and clients notice nothing.',
      shown: 'P2P carried on, and the nodes stayed in sync. No request failed.',
    }),
    kill: (node) => ({
      title: 'Node failure',
      hypothesis: `${node} is killed (SIGKILL). Its clients switch to other nodes, and payments continue.`,
      shown: 'The other nodes continued with every acknowledged transfer.',
    }),
    sum: () => ({
      title: 'No money lost',
      hypothesis:
        'Every running node has every acknowledged transfer, and the accounts add up to the amount issued.',
      shown: 'Checked entry by entry: no transfer is missing, and the sum is exact.',
    }),
    heal: (node) => ({
      title: 'Recovery',
      hypothesis: `${node} restarts with everything it had acknowledged, and catches up with the others.`,
      shown: 'All nodes have the same state and every acknowledged transfer.',
    }),
  },
  verdict: {
    waiting: 'pending',
    announced: 'next',
    running: 'running',
    pass: 'confirmed',
    fail: 'refuted',
    inconclusive: 'inconclusive',
    skipped: 'skipped',
  },
  hypothesis: 'Hypothesis',
  detail: (detail, figures) => {
    switch (detail.type) {
      case 'audited':
        return `${figures.count(detail.transfers)} transfers on each of ${detail.nodes} nodes`;
      case 'failed-requests':
        return `${figures.count(detail.count)} ${detail.count === 1 ? 'request' : 'requests'} failed`;
      case 'stalled':
        return 'transfers are no longer acknowledged';
      case 'no-nodes':
        return 'no node is running';
      case 'trouble':
        return detail.text;
    }
  },
  tourEnded: (passed, all) => `${passed} of ${all} hypotheses confirmed`,
  close: 'Close',
};

function wordFact(fact: LogFact, figures: Figures): string {
  switch (fact.type) {
    case 'started':
      return `${fact.nodes} nodes are up, and clients are writing`;
    case 'mode':
      if (fact.to === 'NONE') return `${nodesOf(fact.nodes)} lost all peers`;
      if (fact.from === 'NONE') return `${nodesOf(fact.nodes)} reached peers again, over ${fact.to}`;
      return `${nodesOf(fact.nodes)} switched from ${fact.from} to ${fact.to}`;
    case 'reach':
      return fact.reach === 'up' ? `${fact.node} answers again` : `${fact.node} does not answer`;
    case 'states':
      return fact.count === 1
        ? 'All nodes are in sync again'
        : `The nodes have ${fact.count} different states`;
    case 'begun':
      return `Fault: ${deed(fact.deed)}`;
    case 'ended':
      return `Healed: ${deed(fact.deed)}`;
    case 'proof': {
      const dropped = fact.dropped > 0 ? ` (${figures.count(fact.dropped)} dropped)` : '';
      return fact.proven
        ? `Fault verified: ${deed(fact.deed)}${dropped}`
        : `Fault not verified: ${deed(fact.deed)}`;
    }
    case 'recovered':
      return fact.after === 'fault'
        ? `Writes reach every running node ${figures.duration(fact.tookMs)} after the fault`
        : `All nodes are up to date ${figures.duration(fact.tookMs)} after healing`;
    case 'reconciled':
      return `${nodesOf(fact.nodes)} received ${figures.count(fact.records)} missing records`;
    case 'conflict':
      return `Concurrent writes to ${fact.key}: both values are kept`;
    case 'settled':
      return `The conflict on ${fact.key} is resolved`;
    case 'written':
      return fact.outcome === 'ok'
        ? `${fact.key} was written on ${fact.node}`
        : `${fact.node} did not acknowledge ${fact.key}`;
    case 'tour':
      return `Tour, ${ENGLISH.step[fact.step]('').title}: ${ENGLISH.verdict[fact.state]}`;
    case 'trouble':
      return `Lab error: ${fact.detail}`;
  }
}
