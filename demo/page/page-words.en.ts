/** The page in English. */
import type { CutLung, FaultRequest, LogFact } from '../room/model.ts';
import type { Situation } from '../room/situation.ts';
import type { Figures } from './format.ts';
import { describeFault } from './page-words.ts';
import type { FaultWords, PageWords } from './page-words.ts';

const LUNGS: Readonly<Record<CutLung, string>> = { p2p: 'P2P', http: 'HTTP', both: 'P2P and HTTP' };

const FAULT_WORDS: FaultWords = {
  everywhere: 'all nodes',
  cut: (lung, nodes) => `${LUNGS[lung]} cut · ${nodes}`,
  partition: (lung, groups) => `Partition${lung === 'both' ? '' : ` of ${LUNGS[lung]}`} · ${groups}`,
  kill: (node) => `${node} killed`,
  freeze: (node) => `${node} frozen`,
};

const faultName = (one: FaultRequest): string => describeFault(one, FAULT_WORDS);

const siteOf = (name: string): string => ({ north: 'North', south: 'South' })[name] ?? name;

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
  auditing: 'Auditing …',
  paying: ([down, ...more]) =>
    down === undefined ? 'Both sites pay' : more.length > 0 ? 'No site pays' : `${siteOf(down)} does not pay`,
  language: 'Mudar para português',
  theme: { dark: 'Light theme', light: 'Dark theme' },
  views: 'Views',
  lattice: 'Lattice',
  payments: 'Payments',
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
  traffic: 'Payments',
  acknowledged: 'settled',
  failed: 'late',
  perSecond: '/s',
  lastSeconds: (seconds) => `last ${seconds} s`,
  trafficLabel: (rate, failed) => `Payments per second, last two minutes: ${rate} settled, ${failed} late`,
  longestPause: 'Longest pause in payments',
  pauseMeans: 'The longest time between two settled payments, since the demo began.',
  log: 'Event log',
  story: {
    now: wordSituation,
    site: siteOf,
    holds: 'holds',
    machines: 'Nodes and ledger processes',
    shared: 'serves both',
    cut: 'cut',
    process: (number) => `ledger ${number}`,
    toggleProcess: (isKilled) => (isKilled ? 'start this process' : 'kill this process'),
    waiting: (count) => `Not paying: ${count} payments are waiting`,
    split: 'Cut between sites',
    join: 'Heal the cut',
    spend: { far: 'Pay in the south', twice: 'Try to spend it twice' },
    invitation:
      "Zeca's money is in the north. Let him pay in the south, or in both at once. Try it during a cut, too.",
    tries: {
      far: (money) => `Zeca has ${money} in the north, and pays it in the south:`,
      twice: (money) => `Zeca has ${money}, and sends it at both sites at once:`,
    },
    outcome: {
      pending: 'pending …',
      settled: 'settled',
      'no-funds': 'refused: no funds',
      'funds-unreachable': 'refused: his money is beyond the cut',
      expired: 'refused: too late',
      'id-reused': 'error: the id is in use',
      archived: 'the outcome is in the archive',
    },
    receipt: 'Receipt',
    invalid: 'INVALID RECEIPT',
    checked: 'Checked live, so far',
    checks: {
      'no-overdraft': 'No account is overdrawn',
      'one-outcome': 'Each payment has one outcome',
      'money-kept': 'No money appears or vanishes',
      'in-time': 'None is accepted after its deadline',
      'payments-go-on': 'No single failure stops a site',
    },
  },
  node: 'Node',
  mode: 'Mode',
  state: 'State',
  root: 'Root',
  peers: 'Peers P2P / HTTP',
  keys: 'Keys',
  writes: 'Payments',
  arrivals: 'Received by gossip / push / sync',
  condition: 'Condition',
  faultName,
  fact: wordFact,
  step: {
    steady: () => ({
      title: 'Steady state',
      hypothesis: 'Payers pay at both sites. Every node has a copy of every payment.',
      shown: 'Both sites paid, and all nodes had the same state.',
    }),
    cutP2p: () => ({
      title: 'P2P outage',
      hypothesis: 'P2P is cut on every node. HTTP takes over within seconds, and payments go on.',
      shown: 'HTTP took over, and both sites went on paying.',
    }),
    cutHttp: () => ({
      title: 'HTTP outage',
      hypothesis: 'P2P is back, and HTTP between the nodes is cut. P2P carries on, and payments go on.',
      shown: 'P2P carried on, and both sites went on paying.',
    }),
    kill: (node) => ({
      title: 'A node dies',
      hypothesis: `${node} is killed. The north needs only a majority of its nodes, so payments go on.`,
      shown: 'Both sites went on paying. The node is back, and has caught up.',
    }),
    killLedger: () => ({
      title: 'A ledger process dies',
      hypothesis: "The process that settles the north's payments is killed. The other one takes over.",
      shown: 'The other process took over, and both sites went on paying.',
    }),
    split: () => ({
      title: 'Cut between the sites',
      hypothesis: 'The country splits in two. Each side keeps paying from the money that it holds.',
      shown: 'Both sides went on paying.',
    }),
    price: () => ({
      title: 'The price',
      hypothesis: 'Zeca has the money, but in the north. During the cut, the south must refuse him.',
      shown: 'A solvent payer was refused. That is the price of never paying twice.',
    }),
    twice: () => ({
      title: 'No double spending',
      hypothesis: 'Zeca sends the same money on both sides of the cut. Only one payment settles.',
      shown: 'One payment settled, and the other was refused. Both have a valid receipt.',
    }),
    heal: () => ({
      title: 'Recovery',
      hypothesis: 'The cut is healed. The nodes catch up by themselves.',
      shown: 'All nodes have the same state again.',
    }),
    audit: () => ({
      title: 'Audit',
      hypothesis: 'The books are closed. They match every answer that the payers got.',
      shown: 'No overdraft, and no payment doubled, lost or pending. Evidence has the proof.',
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
        return `${figures.count(detail.transfers)} settled payments`;
      case 'pause':
        return `longest pause ${figures.duration(detail.ms)}`;
      case 'stalled':
        return 'payments no longer settle';
      case 'violation':
        return 'a check of the ledger failed; see Evidence';
      case 'error':
        return detail.text;
    }
  },
  tourEnded: (passed, all) => `${passed} of ${all} hypotheses confirmed`,
  close: 'Close',
};

function wordSituation(situation: Situation, figures: Figures): string {
  switch (situation.type) {
    case 'well':
      return 'Two sites settle payments. Each holds a part of the money, and goes on if any one machine fails.';
    case 'down':
      return `The ${situation.site} has settled nothing for ${figures.duration(situation.pauseMs)}. Payers wait.`;
    case 'split':
      return 'The sites cannot reach each other. Each goes on paying from the money that it holds.';
    case 'rejoining':
      return 'The sites are catching up with each other. For now, each pays only from the money that it holds.';
    case 'nodes':
      return `${nodesOf(situation.names)} ${situation.names.length === 1 ? 'is' : 'are'} out. Both sites go on paying.`;
    case 'process':
      return 'A ledger process is out. The other process of its site settles the payments.';
    case 'lung':
      return `${LUNGS[situation.lung]} is cut. The other lung carries the data, and both sites go on paying.`;
    case 'closed':
      return 'The books are closed for the audit. Payments resume in a moment, on a new ledger.';
  }
}

function wordFact(fact: LogFact, figures: Figures): string {
  switch (fact.type) {
    case 'started':
      return `${fact.nodes} nodes are up, and payers are paying`;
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
      return `Fault: ${faultName(fact.request)}`;
    case 'ended':
      return `Healed: ${faultName(fact.request)}`;
    case 'proof': {
      const dropped = fact.dropped > 0 ? ` (${figures.count(fact.dropped)} dropped)` : '';
      return fact.proven
        ? `Fault verified: ${faultName(fact.request)}${dropped}`
        : `Fault not verified: ${faultName(fact.request)}`;
    }
    case 'paying':
      return `${siteOf(fact.site)} ${fact.isPaying ? 'pays again' : 'has stopped paying'}`;
    case 'audited':
      return `Audit: ${{ pass: 'passed', fail: 'FAILED' }[fact.verdict] ?? 'inconclusive'}. A new ledger starts.`;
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
    case 'error':
      return `Lab error: ${fact.detail}`;
  }
}
