/**
 * The English texts of the demo's page (the control room). page-texts.ts documents where each text appears.
 *
 * The page shows a cluster of nodes, and a payment ledger that runs on that cluster at two sites. A lung is one of a
 * node's two transports, P2P or HTTP. Zeca is the payer whom visitors control.
 */
import type { Command } from '../room/commands.ts';
import type {
  AuditVerdict,
  CutLung,
  DrillView,
  FaultRequest,
  LogEntry,
  TakeoverResult,
} from '../room/model.ts';
import type { Situation } from '../room/situation.ts';
import type { NumberFormatter } from './number-formatter.ts';
import { describeFault } from './page-texts.ts';
import type { FaultTexts, NodeSummary, PageTexts } from './page-texts.ts';

const LUNG_NAMES: Readonly<Record<CutLung, string>> = { p2p: 'P2P', http: 'HTTP', both: 'P2P and HTTP' };
const SITE_NAMES: Readonly<Record<string, string>> = { north: 'North', south: 'South' };
const AUDIT_VERDICTS: Readonly<Record<AuditVerdict, string>> = {
  pass: 'passed',
  fail: 'FAILED',
  inconclusive: 'inconclusive',
};
const SITE_LOSSES: Readonly<Record<DrillView['how'], string>> = {
  connected: 'north destroyed while connected',
  destroyed: 'north cut off, then destroyed',
  isolated: 'north isolated',
};

const FAULT_TEXTS: FaultTexts = {
  allNodes: 'all nodes',
  describeCut: (lung, nodeList) => `${LUNG_NAMES[lung]} cut · ${nodeList}`,
  describePartition: (lung, groupList) => {
    const lungSuffix = lung === 'both' ? '' : ` of ${LUNG_NAMES[lung]}`;
    return `Partition${lungSuffix} · ${groupList}`;
  },
  describeKill: (name) => `${name} killed`,
  describeFreeze: (name) => `${name} frozen`,
};

export const ENGLISH: PageTexts = {
  pageTitle: 'Control room',
  connecting: 'Connecting to the lab …',
  connectionLost: 'Connection to the lab lost. What you see is old. Reconnecting …',
  live: 'live',
  startTourButton: 'Start the tour',
  stopTourButton: 'Stop the tour',
  evidenceButton: 'Evidence',
  evidenceDialog: {
    explanation: 'Each ledger of the tour has its own signed pack to download.',
    describePack: (ledgerNumber, { siteLoss, verdict }) => {
      const drill = siteLoss === null ? 'no drill' : SITE_LOSSES[siteLoss];
      return `Ledger ${ledgerNumber}: ${drill} · audit ${AUDIT_VERDICTS[verdict]}`;
    },
  },
  auditing: 'Auditing …',
  describePaymentStatus,
  languageButton: 'Mudar para português',
  themeButton: { dark: 'Light theme', light: 'Dark theme' },
  tabsLabel: 'Views',
  lattice: 'Lattice',
  payments: 'Payments',
  table: 'Table',
  drill: 'Disaster drill',
  limits: 'Limits',
  limitsIntroduction: 'This ledger demonstrates resilience. It is not a complete payment system.',
  limitDescriptions: [
    {
      title: 'A takeover can lose settled payments,',
      explanation: 'but only those that the site settled while it was cut off. Their receipts say so.',
    },
    {
      title: 'A solvent payer can be refused during a cut,',
      explanation: 'if the money is on the other side.',
    },
    { title: 'Sites are trusted.', explanation: 'Whoever has the key of a site can move money.' },
    {
      title: 'Every node can read every payment.',
      explanation: 'Payers, payees and amounts are not hidden from the operators of the nodes.',
    },
    {
      title: 'One token pays from all accounts.',
      explanation:
        'Payers sign nothing, and no account can be blocked. A gateway must authenticate the customers.',
    },
    {
      title: 'There are no account statements,',
      explanation:
        'and the payee gets no notice. The ledger reports balances, and the outcome of a payment by its id.',
    },
    {
      title: 'An archived payment has no receipt.',
      explanation: 'Keep the receipt when you get it. Later, only an audit of the archive shows the outcome.',
    },
    {
      title: '“Offline” does not mean offline wallets.',
      explanation: 'A site pays while it is cut off from the other site, but the payer must reach a site.',
    },
    {
      title: 'Everything here runs on one machine.',
      explanation: 'The measured times say nothing about real data centres and the networks between them.',
    },
  ],
  describeSyncStatus: (stateCount) => (stateCount === 1 ? 'In sync' : `${stateCount} versions of the data`),
  describeNodesUp: (upCount, totalCount) => `${upCount} of ${totalCount} nodes up`,
  activeTransport: {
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
  describeNode,
  formatStateName: (letter) => `State ${letter}`,
  conditions: {
    killed: 'killed',
    frozen: 'frozen',
    down: 'no response',
    starting: 'starting',
    cutP2p: 'P2P cut',
    cutHttp: 'HTTP cut',
    cutBoth: 'isolated',
  },
  modes: { P2P: 'P2P', HTTP: 'HTTP', NONE: 'NONE' },
  target: 'Target',
  allNodes: 'all',
  searchPlaceholder: 'Find a node',
  cutHeading: 'Cut',
  lungButtons: { p2p: 'P2P', http: 'HTTP', both: 'Both' },
  processHeading: 'Process',
  kill: 'Kill',
  freeze: 'Freeze',
  restart: 'Restart',
  networkHeading: 'Network',
  zone: 'Zone',
  isolateZoneHeading: 'Cut off zone',
  partitionButton: 'Partition …',
  healAllButton: 'Heal all',
  dataHeading: 'Data',
  writeButton: 'Write …',
  createConflictButton: 'Create a conflict',
  resolveConflictButton: 'Resolve it',
  activeFaultsHeading: 'Active faults',
  noFaults: 'None',
  describeRunningCommand,
  healButton: 'Heal',
  describeDroppedCount: (count) => `${count} dropped`,
  verified: 'verified',
  notVerified: 'not verified',
  partitionHint: 'Two sides that cannot reach each other',
  getSideName: (index) => (index === 0 ? 'A' : 'B'),
  drawHint: 'Draw a line through the lattice to split it. Escape cancels.',
  drawButton: 'Draw it',
  applyPartitionButton: 'Partition',
  cancelButton: 'Cancel',
  key: 'Key',
  exampleKey: 'greeting',
  value: 'Value',
  siblingNote: 'kept as well',
  winnerNote: 'shown on every node',
  describeAgreement: (count) => `${count} nodes agree`,
  conflictResolvedNote: 'resolved: one value again',
  chartTitle: 'Payments',
  closedChartTitle: 'Audited ledger',
  settledPayments: 'settled',
  latePayments: 'late',
  perSecond: '/s',
  describeTimeWindow: (seconds) => `last ${seconds} s`,
  describeChart: (settledCount, lateCount) =>
    `Chart of the payments per second. This ledger has ${settledCount} settled and ${lateCount} late payments.`,
  measures: {
    heading: 'Service of this ledger, including all deliberate faults',
    closedHeading: 'Service of the audited ledger, including all deliberate faults',
    availability: {
      label: 'Availability',
      definition:
        'The share of the time in which the sites settled payments. A pause of more than 2 s counts as an outage.',
    },
    describeTarget: (percentage) => `target ${percentage},\nover months`,
    latency: {
      label: 'Median latency',
      definition: 'The time from the first submission until the payer learns the outcome, with all retries.',
    },
    describeOverLimit: (seconds) => ({
      label: `Beyond ${seconds} s`,
      definition: `The share of the payments whose outcome the payer did not learn within ${seconds} s.`,
    }),
    overLimitNote: 'the limit of Pix',
    refused: {
      label: 'Refused by faults',
      definition:
        'The share of the payments that expired, or whose money was out of reach. Payers also overspend on purpose.',
    },
    describePayerRefusals: (percentage) => `and ${percentage} for\npayers’ errors`,
    inDoubt: {
      label: 'In doubt',
      definition: 'The payments that have had no outcome for more than 2 s. They may still settle.',
    },
    inDoubtNote: 'may still settle',
    expired: {
      label: 'Expired',
      definition:
        'The payments that were sent in time, but that the site did not accept before their deadline.',
    },
    expiredNote: 'will never settle',
    longestPause: { label: 'Longest pause', definition: 'The longest time between two settled payments.' },
  },
  logHeading: 'Event log',
  paymentsView: {
    describeSituation,
    getSiteName,
    moneyLabel: 'holds',
    inTransitLabel: 'In transit between the sites',
    totalLabel: 'Total of all money',
    machinesLabel: 'Nodes and ledger processes',
    sharedNodeNote: 'serves both',
    directLinkNote: 'direct link',
    cutLinkNote: 'cut',
    waitingProcessNote: 'waiting',
    formatProcessName: (processNumber) => `ledger ${processNumber}`,
    describeProcessAction: (isKilled) => (isKilled ? 'start this process' : 'kill this process'),
    describeWaitingPayments: (count) => `Not paying: ${count} payments are waiting`,
    cutSitesButton: 'Cut between sites',
    healCutButton: 'Heal the cut',
    spendButtons: { far: 'Pay in the south', twice: 'Try to spend it twice' },
    invitation:
      "Zeca's money is in the north. Let him pay in the south, or in both at once. Try it during a cut, too.",
    describeAttempt: {
      far: (amount) => `Zeca has ${amount} in the north, and pays it in the south:`,
      twice: (amount) => `Zeca has ${amount}, and sends it at both sites at once:`,
    },
    outcomes: {
      pending: 'pending …',
      settled: 'settled',
      'no-funds': 'refused: no funds',
      'funds-unreachable': 'refused: his money is at the unreachable site',
      expired: 'refused: too late',
      'id-reused': 'error: the id is in use',
      archived: 'the outcome is in the archive',
    },
    receipt: 'Receipt',
    invalidReceipt: 'INVALID RECEIPT',
    checksHeading: 'Checked live, so far',
    checks: {
      'no-overdraft': 'No account is overdrawn',
      'one-outcome': 'Each payment has one outcome',
      'money-kept': 'No money appears or vanishes',
      'in-time': 'None is accepted after its deadline',
      'payments-go-on': 'No single failure stops a site',
    },
  },
  drillView: {
    destroyButton: 'Destroy the north',
    destroyConnectedButton: 'Destroy it connected',
    isolateButton: 'Only isolate it',
    takeOverButton: 'Take over',
    returnButton: 'Reconnect the old site',
    explanation:
      'The north is cut off and pays on. Then it is destroyed, or only seems to be. You decide as the operator, ' +
      'and take it over with one command. If it is destroyed while connected, it loses no payment.',
    successorNote: 'taken over: now on the south’s nodes',
    recoveryLabel: 'Recovery time after the command',
    describeOutage: (duration) => `${duration} after the loss`,
    lostLabel: 'Settled payments lost',
    describeLostAmount: (amount) => `${amount} to reimburse.`,
    listButton: 'List them',
    lossExplanation:
      'This money is back with the payers, so the total is unchanged, but the payees lack it. The signed receipts ' +
      'are in the evidence pack, as lost-receipts.jsonl.',
    describeOmittedPayments: (count) => `The pack has ${count} more.`,
  },
  receiptDialog: {
    outcome: 'Outcome',
    amount: 'Amount',
    payer: 'Payer',
    payee: 'Payee',
    acceptedAt: 'Accepted at',
    site: 'Signed by',
    copies: 'Stored',
    offsite: 'also outside the site',
    siteOnly: 'on this site only',
    entry: 'Entry number',
    id: 'Payment id',
    validNote: 'The site’s signature is valid.',
    downloadButton: 'Download the JSON',
  },
  node: 'Node',
  mode: 'Mode',
  state: 'State',
  root: 'Root',
  peers: 'Peers P2P / HTTP',
  keys: 'Keys',
  arrivals: 'Received by gossip / push / sync',
  condition: 'Condition',
  describeFault: formatFaultName,
  describeLogEntry,
  describeStep: {
    cutP2p: () => ({
      title: 'P2P outage',
      hypothesis: 'P2P is cut on every node. HTTP takes over within seconds, and payments go on.',
      conclusion: 'HTTP took over, and both sites went on paying.',
    }),
    cutHttp: () => ({
      title: 'HTTP outage',
      hypothesis: 'P2P is back, and HTTP between the nodes is cut. P2P carries on, and payments go on.',
      conclusion: 'P2P carried on, and both sites went on paying.',
    }),
    kill: (node) => ({
      title: 'A node dies',
      hypothesis: `${node} is killed. The north needs only a majority of its nodes, so payments go on.`,
      conclusion: 'Both sites went on paying. The node is back, and has caught up.',
    }),
    killLedger: () => ({
      title: 'A ledger process dies',
      hypothesis: "The process that settles the north's payments is killed. The other one takes over.",
      conclusion: 'The other process took over, and both sites went on paying.',
    }),
    split: () => ({
      title: 'Cut between the sites',
      hypothesis:
        'The country splits in two. Both sides pay on, but Zeca cannot spend his northern money in the south.',
      conclusion:
        'Both sides paid, but a solvent payer was refused. That is the price of never paying twice.',
    }),
    twice: () => ({
      title: 'No double spending',
      hypothesis:
        'Zeca sends the same money on both sides of the cut. Only one payment settles. Then the cut heals.',
      conclusion:
        'One payment settled, and one was refused. Both have a valid receipt. All nodes are in sync again.',
    }),
    destroy: () => ({
      title: 'A data centre is lost',
      hypothesis: 'The north is destroyed while it is connected. The south goes on paying.',
      conclusion: 'The south pays. The money of the north is frozen until a person decides.',
    }),
    takeOver: () => ({
      title: 'Takeover without loss',
      hypothesis:
        'One command of the operator restarts the north. An audit then shows that no settled payment is lost.',
      conclusion: 'The north paid again, and the audit found every settled payment. A second ledger starts.',
    }),
    destroyCutOff: () => ({
      title: 'The price of a cut-off site',
      hypothesis:
        'Now the north pays on behind a cut before it is destroyed and taken over. Those payments are lost.',
      conclusion:
        'The north pays again. What it settled while cut off is lost, and the receipts identify it.',
    }),
    audit: () => ({
      title: 'Second audit',
      hypothesis:
        'The second ledger matches every response that the payers got, except for the listed losses.',
      conclusion:
        'This ledger has no overdraft or double payment, and lists every loss. Evidence has both packs.',
    }),
  },
  stepStates: {
    waiting: 'pending',
    announced: 'next',
    running: 'running',
    pass: 'confirmed',
    fail: 'refuted',
    inconclusive: 'inconclusive',
    skipped: 'skipped',
  },
  hypothesis: 'Hypothesis',
  describeStepDetail: (detail, formatter) => {
    switch (detail.type) {
      case 'audited':
        return `${formatter.formatCount(detail.transfers)} settled payments`;
      case 'pause':
        return `longest pause ${formatter.formatDuration(detail.ms)}`;
      case 'takeover':
        return describeTakeover(detail.result, formatter);
      case 'lost-payment':
        return 'a settled payment was lost';
      case 'stalled':
        return 'payments no longer settle';
      case 'violation':
        return 'a check of the ledger failed; see Evidence';
      case 'undecided':
        return 'no violation, but not every claim is proven; see Evidence';
      case 'error':
        return 'the step could not be completed; see the terminal';
    }
  },
  describeTourResult: (passedCount, totalCount) => `${passedCount} of ${totalCount} hypotheses confirmed`,
  commandFailures: {
    unreachable: 'The demo does not respond. Check that it is still running in the terminal.',
    invalid: 'The demo does not accept this input. If it has a key, choose another one.',
    forbidden: 'The demo accepts no commands from this page. Open the address that the terminal shows.',
    crashed: 'The action has failed. The terminal has the details.',
  },
  closeButton: 'Close',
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

function describeRunningCommand(command: Command): string {
  if (command.do === 'restart') return `Restarting ${command.node} …`;
  if (command.do === 'take-over') return 'Taking over …';
  if (command.do === 'audit') return 'Auditing …';

  const isHealing = command.do === 'heal' || command.do === 'heal-all' || command.do === 'tour';
  return isHealing ? 'Healing …' : 'Running …';
}

function describeNode(node: NodeSummary): string {
  // An offline node has no mode, so only its problem is mentioned.
  const isOffline = node.condition !== null && node.mode === '';
  const parts = [
    node.name,
    node.condition,
    isOffline ? null : `mode ${node.mode}`,
    node.groupLetter === '' ? null : `state ${node.groupLetter}`,
    `${node.p2pPeerCount} peers over P2P, ${node.httpPeerCount} over HTTP`,
  ];
  return parts.filter((part) => part !== null).join('; ');
}

function describeSituation(situation: Situation, formatter: NumberFormatter): string {
  switch (situation.type) {
    case 'well':
      return 'Two sites settle payments. Each holds a part of the money, and goes on if any one machine fails.';
    case 'down': {
      const pause = formatter.formatDuration(situation.pauseMs);
      return `${describePaymentStatus(situation.sites)}. Payers have been waiting for ${pause}.`;
    }
    case 'drill':
      return describeDrill(situation.drill);
    case 'split':
      return 'The sites cannot reach each other. Each goes on paying from the money that it holds.';
    case 'rejoining':
      return 'The sites are catching up with each other. For now, each pays only from the money that it holds.';
    case 'restarting':
      return `${situation.node} is restarting. Both sites go on paying.`;
    case 'nodes': {
      const verb = situation.names.length === 1 ? 'is' : 'are';
      return `${summarizeNodes(situation.names)} ${verb} out. Both sites go on paying.`;
    }
    case 'process':
      return situation.state === 'stopped'
        ? 'A ledger process is out. The other process of its site settles the payments.'
        : 'A ledger process is running, but waits for its nodes. Both sites go on paying.';
    case 'lung':
      return `${LUNG_NAMES[situation.lung]} is cut. The other lung carries the data, and both sites go on paying.`;
    case 'closed':
      return 'The books are closed for the audit. Payments resume in a moment, on a new ledger.';
  }
}

function describeDrill({ how, stage }: DrillView): string {
  if (stage === 'returned')
    return 'The old north has learned of the takeover, and has stopped itself. The Evidence button ends the drill.';
  if (stage === 'taken-over')
    return 'The north is taken over, and pays from the remaining nodes. The Evidence button ends the drill.';

  return how !== 'isolated'
    ? 'The north is destroyed. Its money is frozen until the operator takes it over.'
    : 'The north seems lost, but pays on behind the cut. A takeover will lose those payments.';
}

function describeTakeover({ recoveryMs, lostCount }: TakeoverResult, formatter: NumberFormatter): string {
  return `recovery time ${formatter.formatDuration(recoveryMs)} · payments lost: ${formatter.formatCount(lostCount)}`;
}

function describeLogEntry(entry: LogEntry, formatter: NumberFormatter): string {
  switch (entry.type) {
    case 'started':
      return `${entry.nodes} nodes are up, and payers are paying`;
    case 'mode':
      if (entry.to === 'NONE') return `${summarizeNodes(entry.nodes)} lost all peers`;
      if (entry.from === 'NONE')
        return `${summarizeNodes(entry.nodes)} reached peers again, over ${entry.to}`;
      return `${summarizeNodes(entry.nodes)} switched from ${entry.from} to ${entry.to}`;
    case 'reach':
      return entry.reach === 'up' ? `${entry.node} responds again` : `${entry.node} does not respond`;
    case 'states':
      return entry.count === 1
        ? 'All nodes are in sync again'
        : `The nodes have ${entry.count} versions of the data`;
    case 'begun':
      return `Fault: ${formatFaultName(entry.request)}`;
    case 'ended':
      return `Healed: ${formatFaultName(entry.request)}`;
    case 'proof': {
      const droppedSuffix = entry.dropped > 0 ? ` (${formatter.formatCount(entry.dropped)} dropped)` : '';
      return entry.proven
        ? `Fault verified: ${formatFaultName(entry.request)}${droppedSuffix}`
        : `Fault not verified: ${formatFaultName(entry.request)}`;
    }
    case 'paying':
      return `${getSiteName(entry.site)} ${entry.isPaying ? 'pays again' : 'has stopped paying'}`;
    case 'takeover':
      return `Takeover: ${describeTakeover(entry.result, formatter)}`;
    case 'audited':
      return `Audit: ${AUDIT_VERDICTS[entry.verdict]}. A new ledger starts.`;
    case 'renewed':
      return 'A new ledger replaces the unused one';
    case 'reconciled':
      return `${summarizeNodes(entry.nodes)} received ${formatter.formatCount(entry.records)} missing records`;
    case 'conflict':
      return `Concurrent writes to ${entry.key}: both values are kept`;
    case 'settled':
      return `The conflict on ${entry.key} is resolved`;
    case 'written':
      if (entry.unconfirmedCopies !== undefined)
        return `${entry.key} is stored on ${entry.node}, but without a majority (copies: ${entry.unconfirmedCopies})`;
      return entry.outcome === 'ok'
        ? `${entry.key} was written on ${entry.node}`
        : `${entry.node} did not acknowledge ${entry.key}`;
    case 'tour': {
      // The title of a step does not mention a node, so an empty node name is enough.
      const { title } = ENGLISH.describeStep[entry.step]('');
      return `Tour, ${title}: ${ENGLISH.stepStates[entry.state]}`;
    }
    case 'error':
      return 'The lab reports a problem. The terminal has the details.';
  }
}
