/** The page in English. */
import type { CutLung, FaultRequest, LogFact } from '../room/model.ts';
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
  recovery: 'Recovery',
  recovering: 'recovering …',
  noRecovery: 'No fault yet',
  recoveredFrom: (what) => `after: ${what}`,
  afterHeal: (what) => `after healing: ${what}`,
  recoveryScale: 'Recovery times of this session',
  log: 'Event log',
  ledger: {
    status: { serving: 'paying', paused: 'paused', forked: 'forked', faulty: 'faulty', silent: 'no answer' },
    perSecond: 'settled/s',
    without: (sites) => `without ${sites}`,
    reportedBy: (site) => `Shares in R$, as ${site} reports them`,
    account: 'Account',
    frozen: 'frozen',
    inTransit: 'In transit',
    balance: 'Balance',
    cut: 'Cut between sites',
    join: 'Heal the cut',
    spendTwice: 'Try to spend it twice',
    invitation:
      'Zeca will send his whole balance to two payees, at two sites at once. Try it during a cut, too.',
    tries: (payer, money) => `${payer} has ${money}, and sends it twice:`,
    attempt: (site, payee) => `At ${site}, to ${payee}`,
    outcome: {
      pending: 'pending …',
      settled: '✓ settled',
      'no-funds': '✗ rejected: no funds',
      'funds-unreachable': '✗ rejected: funds at an unreachable site',
      'id-reused': '✗ error: the id is in use',
    },
    receipt: 'Receipt',
    valid: 'valid, checked without the network',
    invalid: 'INVALID',
    refill: (payer) => `${payer} then gets new money for the next try, as the table shows.`,
    tally: (tally, { count, money }) =>
      `Lowest balance or share: ${tally.lowest === null ? '–' : money(tally.lowest)}. ` +
      `Spent twice: ${count(tally.spentTwice)}. Ids with two outcomes: ${count(tally.twoOutcomes)}. ` +
      `Rejected:\u00a0${count(tally.rejected)}. Pending:\u00a0${count(tally.pending)}.`,
    price:
      'The price: a solvent payer can be refused during a cut, and a site pauses while one of its nodes is down. ' +
      'A lying site is detected, not prevented. A site may lose at most one disk at a time.',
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
      hypothesis:
        'Payers pay at every site. Gossip replicates the payments, and every node has the same state.',
      shown: 'All nodes used P2P and had the same state. No payment was late.',
    }),
    cutP2p: () => ({
      title: 'P2P outage',
      hypothesis: 'P2P is cut on every node. HTTP takes over within seconds, and payments go on.',
      shown: 'HTTP took over, and the nodes stayed in sync. No payment was late.',
    }),
    cutHttp: () => ({
      title: 'HTTP outage',
      hypothesis: 'P2P is back, and HTTP between the nodes is cut. P2P carries on, and payments go on.',
      shown: 'P2P carried on, and the nodes stayed in sync. No payment was late.',
    }),
    kill: (node) => ({
      title: 'Node failure',
      hypothesis: `${node} is killed. Its site pauses until the node is back; the others keep paying.`,
      shown: 'Only that site paused. It resumed when its node was back.',
    }),
    split: () => ({
      title: 'Cut between the sites',
      hypothesis: 'The network splits in two. Each side keeps paying from the shares that it holds.',
      shown: 'Both sides settled payments, and showed the shares of the other side as frozen.',
    }),
    twice: () => ({
      title: 'Spending twice',
      hypothesis: 'Zeca sends the same money on both sides of the cut. Only one payment settles.',
      shown: 'One payment settled, with a valid receipt. The other was rejected.',
    }),
    heal: () => ({
      title: 'Recovery',
      hypothesis: 'The cut is healed. The nodes catch up, and no share stays frozen.',
      shown: 'All nodes have the same state, and no share is frozen.',
    }),
    audit: () => ({
      title: 'Audit',
      hypothesis: 'A replay finds no overdraft, and the balances match what the payers were told.',
      shown: 'No overdraft, no id settled twice, no payment lost or pending. All balances match.',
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
      case 'failed-requests':
        return `${figures.count(detail.count)} ${detail.count === 1 ? 'payment was' : 'payments were'} late`;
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
    case 'recovered':
      return fact.after === 'fault'
        ? `Writes reach every running node ${figures.duration(fact.tookMs)} after the fault began`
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
    case 'error':
      return `Lab error: ${fact.detail}`;
  }
}
