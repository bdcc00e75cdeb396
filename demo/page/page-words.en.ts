/**
 * The English texts of the demo's page (the control room). page-texts.ts documents where each text appears.
 *
 * The page shows a cluster of nodes, and a payment ledger that runs on that cluster at two sites. A lung is one of a
 * node's two transports, P2P or HTTP. Zeca is the payer whom visitors control.
 */
import type { CutLung, FaultRequest, LogFact } from '../room/model.ts';
import type { Situation } from '../room/situation.ts';
import type { Figures } from './format.ts';
import { describeFault } from './page-words.ts';
import type { FaultWords, NodeSummary, PageWords } from './page-words.ts';

const LUNG_NAMES: Readonly<Record<CutLung, string>> = { p2p: 'P2P', http: 'HTTP', both: 'P2P and HTTP' };
const SITE_NAMES: Readonly<Record<string, string>> = { north: 'North', south: 'South' };
const AUDIT_VERDICTS: Readonly<Record<string, string>> = { pass: 'passed', fail: 'FAILED' };

const FAULT_TEXTS: FaultWords = {
  everywhere: 'all nodes',
  cut: (lung, nodeList) => `${LUNG_NAMES[lung]} cut · ${nodeList}`,
  partition: (lung, groupList) => {
    const lungSuffix = lung === 'both' ? '' : ` of ${LUNG_NAMES[lung]}`;
    return `Partition${lungSuffix} · ${groupList}`;
  },
  kill: (name) => `${name} killed`,
  freeze: (name) => `${name} frozen`,
};

export const ENGLISH: PageWords = {
  room: 'Control room',
  connecting: 'Connecting to the lab …',
  stale: 'Connection to the lab lost. What you see is old. Reconnecting …',
  live: 'live',
  tour: 'Start the tour',
  stopTour: 'Stop the tour',
  evidence: 'Evidence',
  auditing: 'Auditing …',
  paying: describePaymentStatus,
  language: 'Mudar para português',
  theme: { dark: 'Light theme', light: 'Dark theme' },
  views: 'Views',
  lattice: 'Lattice',
  payments: 'Payments',
  table: 'Table',
  states: (stateCount) => (stateCount === 1 ? 'In sync' : `${stateCount} different states`),
  answering: (upCount, totalCount) => `${upCount} of ${totalCount} nodes up`,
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
  nodeLabel: describeNode,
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
  trafficLabel: (settledPerSecond, lateCount) =>
    `Payments per second, last two minutes: ${settledPerSecond} settled, ${lateCount} late`,
  longestPause: 'Longest pause in payments',
  pauseMeans: 'The longest time between two settled payments, since the demo began.',
  log: 'Event log',
  story: {
    now: describeSituation,
    site: getSiteName,
    holds: 'holds',
    machines: 'Nodes and ledger processes',
    shared: 'serves both',
    cut: 'cut',
    process: (processNumber) => `ledger ${processNumber}`,
    toggleProcess: (isKilled) => (isKilled ? 'start this process' : 'kill this process'),
    waiting: (count) => `Not paying: ${count} payments are waiting`,
    split: 'Cut between sites',
    join: 'Heal the cut',
    spend: { far: 'Pay in the south', twice: 'Try to spend it twice' },
    invitation:
      "Zeca's money is in the north. Let him pay in the south, or in both at once. Try it during a cut, too.",
    tries: {
      far: (amount) => `Zeca has ${amount} in the north, and pays it in the south:`,
      twice: (amount) => `Zeca has ${amount}, and sends it at both sites at once:`,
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
  faultName: formatFaultName,
  fact: describeLogEntry,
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
  detail: (detail, formatter) => {
    switch (detail.type) {
      case 'audited':
        return `${formatter.count(detail.transfers)} settled payments`;
      case 'pause':
        return `longest pause ${formatter.duration(detail.ms)}`;
      case 'stalled':
        return 'payments no longer settle';
      case 'violation':
        return 'a check of the ledger failed; see Evidence';
      case 'error':
        return detail.text;
    }
  },
  tourEnded: (passedCount, totalCount) => `${passedCount} of ${totalCount} hypotheses confirmed`,
  close: 'Close',
};

function formatFaultName(request: FaultRequest): string {
  return describeFault(request, FAULT_TEXTS);
}

function getSiteName(site: string): string {
  return SITE_NAMES[site] ?? site;
}

/** Returns the name of a single node, or the number of nodes if there are several. */
function summarizeNodes(nodeNames: readonly string[]): string {
  if (nodeNames.length === 1) return nodeNames[0] ?? '';
  return `${nodeNames.length} nodes`;
}

function describePaymentStatus(stalledSites: readonly string[]): string {
  const [firstStalledSite] = stalledSites;
  if (firstStalledSite === undefined) return 'Both sites pay';
  if (stalledSites.length > 1) return 'No site pays';
  return `${getSiteName(firstStalledSite)} does not pay`;
}

function describeNode(node: NodeSummary): string {
  // An offline node has no mode, so only its problem is mentioned.
  const isOffline = node.condition !== null && node.mode === '';
  const parts = [
    node.name,
    node.condition,
    isOffline ? null : `mode ${node.mode}`,
    node.letter === '' ? null : `state ${node.letter}`,
    `${node.p2p} peers over P2P, ${node.http} over HTTP`,
  ];
  return parts.filter((part) => part !== null).join('; ');
}

function describeSituation(situation: Situation, formatter: Figures): string {
  switch (situation.type) {
    case 'well':
      return 'Two sites settle payments. Each holds a part of the money, and goes on if any one machine fails.';
    case 'down': {
      const pause = formatter.duration(situation.pauseMs);
      return `The ${situation.site} has settled nothing for ${pause}. Payers wait.`;
    }
    case 'split':
      return 'The sites cannot reach each other. Each goes on paying from the money that it holds.';
    case 'rejoining':
      return 'The sites are catching up with each other. For now, each pays only from the money that it holds.';
    case 'nodes': {
      const verb = situation.names.length === 1 ? 'is' : 'are';
      return `${summarizeNodes(situation.names)} ${verb} out. Both sites go on paying.`;
    }
    case 'process':
      return 'A ledger process is out. The other process of its site settles the payments.';
    case 'lung':
      return `${LUNG_NAMES[situation.lung]} is cut. The other lung carries the data, and both sites go on paying.`;
    case 'closed':
      return 'The books are closed for the audit. Payments resume in a moment, on a new ledger.';
  }
}

function describeLogEntry(entry: LogFact, formatter: Figures): string {
  switch (entry.type) {
    case 'started':
      return `${entry.nodes} nodes are up, and payers are paying`;
    case 'mode':
      if (entry.to === 'NONE') return `${summarizeNodes(entry.nodes)} lost all peers`;
      if (entry.from === 'NONE')
        return `${summarizeNodes(entry.nodes)} reached peers again, over ${entry.to}`;
      return `${summarizeNodes(entry.nodes)} switched from ${entry.from} to ${entry.to}`;
    case 'reach':
      return entry.reach === 'up' ? `${entry.node} answers again` : `${entry.node} does not answer`;
    case 'states':
      return entry.count === 1
        ? 'All nodes are in sync again'
        : `The nodes have ${entry.count} different states`;
    case 'begun':
      return `Fault: ${formatFaultName(entry.request)}`;
    case 'ended':
      return `Healed: ${formatFaultName(entry.request)}`;
    case 'proof': {
      const droppedSuffix = entry.dropped > 0 ? ` (${formatter.count(entry.dropped)} dropped)` : '';
      return entry.proven
        ? `Fault verified: ${formatFaultName(entry.request)}${droppedSuffix}`
        : `Fault not verified: ${formatFaultName(entry.request)}`;
    }
    case 'paying':
      return `${getSiteName(entry.site)} ${entry.isPaying ? 'pays again' : 'has stopped paying'}`;
    case 'audited': {
      const verdict = AUDIT_VERDICTS[entry.verdict] ?? 'inconclusive';
      return `Audit: ${verdict}. A new ledger starts.`;
    }
    case 'reconciled':
      return `${summarizeNodes(entry.nodes)} received ${formatter.count(entry.records)} missing records`;
    case 'conflict':
      return `Concurrent writes to ${entry.key}: both values are kept`;
    case 'settled':
      return `The conflict on ${entry.key} is resolved`;
    case 'written':
      return entry.outcome === 'ok'
        ? `${entry.key} was written on ${entry.node}`
        : `${entry.node} did not acknowledge ${entry.key}`;
    case 'tour': {
      // The title of a step does not mention a node, so an empty node name is enough.
      const { title } = ENGLISH.step[entry.step]('');
      return `Tour, ${title}: ${ENGLISH.verdict[entry.state]}`;
    }
    case 'error':
      return `Lab error: ${entry.detail}`;
  }
}
