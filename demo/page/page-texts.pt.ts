/**
 * The Brazilian Portuguese texts of the demo's page (the control room). page-texts.ts documents where each text
 * appears, and page-texts.en.ts has the same texts in English.
 *
 * The page shows a cluster of nodes, and a payment ledger that runs on that cluster at two sites. A lung is one of a
 * node's two transports, P2P or HTTP. Zeca is the payer whom visitors control.
 */
import type { CutLung, FaultRequest, LogEntry } from '../room/model.ts';
import type { Situation } from '../room/situation.ts';
import type { NumberFormatter } from './number-formatter.ts';
import { describeFault } from './page-texts.ts';
import type { FaultTexts, NodeSummary, PageTexts } from './page-texts.ts';

const LUNG_NAMES: Readonly<Record<CutLung, string>> = { p2p: 'P2P', http: 'HTTP', both: 'P2P e HTTP' };
const SITE_NAMES: Readonly<Record<string, string>> = { north: 'Norte', south: 'Sul' };
const AUDIT_VERDICTS: Readonly<Record<string, string>> = { pass: 'aprovada', fail: 'REPROVADA' };

const FAULT_TEXTS: FaultTexts = {
  allNodes: 'todos os nós',
  describeCut: (lung, nodeList) => `Corte de ${LUNG_NAMES[lung]} · ${nodeList}`,
  describePartition: (lung, groupList) => {
    const lungSuffix = lung === 'both' ? '' : ` do ${LUNG_NAMES[lung]}`;
    return `Partição${lungSuffix} · ${groupList}`;
  },
  describeKill: (name) => `${name} derrubado`,
  describeFreeze: (name) => `${name} congelado`,
};

export const PORTUGUESE: PageTexts = {
  pageTitle: 'Sala de controle',
  connecting: 'Conectando ao laboratório …',
  connectionLost: 'Conexão com o laboratório perdida. Os dados exibidos são antigos. Reconectando …',
  live: 'ao vivo',
  startTourButton: 'Iniciar o roteiro',
  stopTourButton: 'Parar o roteiro',
  evidenceButton: 'Evidências',
  auditing: 'Auditando …',
  describePaymentStatus,
  languageButton: 'Switch to English',
  themeButton: { dark: 'Tema claro', light: 'Tema escuro' },
  tabsLabel: 'Visões',
  lattice: 'Malha',
  payments: 'Pagamentos',
  table: 'Tabela',
  describeSyncStatus: (stateCount) =>
    stateCount === 1 ? 'Em sincronia' : `${stateCount} estados diferentes`,
  describeNodesUp: (upCount, totalCount) => `${upCount} de ${totalCount} nós ativos`,
  activeTransport: {
    P2P: 'dados por P2P',
    HTTP: 'dados por HTTP',
    MIXED: 'dados por P2P e HTTP',
    NONE: 'sem troca de dados',
  },
  legend: {
    gossip: 'dados por P2P',
    http: 'dados por HTTP',
    warm: 'HTTP de prontidão',
    colour: 'mesma cor: mesmo estado',
  },
  describeNode,
  formatStateName: (letter) => `Estado ${letter}`,
  conditions: {
    killed: 'derrubado',
    frozen: 'congelado',
    down: 'sem resposta',
    starting: 'iniciando',
    cutP2p: 'sem P2P',
    cutHttp: 'sem HTTP',
    cutBoth: 'isolado',
  },
  target: 'Alvo',
  allNodes: 'todos',
  searchPlaceholder: 'Buscar um nó',
  cutHeading: 'Cortar',
  lungButtons: { p2p: 'P2P', http: 'HTTP', both: 'Ambos' },
  processHeading: 'Processo',
  kill: 'Derrubar',
  freeze: 'Congelar',
  restart: 'Reiniciar',
  networkHeading: 'Rede',
  zone: 'Zona',
  isolateZoneHeading: 'Isolar zona',
  partitionButton: 'Particionar …',
  healAllButton: 'Desfazer tudo',
  dataHeading: 'Dados',
  writeButton: 'Escrever …',
  createConflictButton: 'Criar conflito',
  resolveConflictButton: 'Resolver',
  activeFaultsHeading: 'Falhas ativas',
  noFaults: 'Nenhuma',
  healButton: 'Desfazer',
  describeDroppedCount: (count) => `${count} descartados`,
  verified: 'comprovada',
  notVerified: 'não comprovada',
  partitionHint: 'Dois lados sem comunicação entre si',
  getSideName: (index) => (index === 0 ? 'A' : 'B'),
  drawHint: 'Trace uma linha sobre a malha para dividi-la. Esc cancela.',
  drawButton: 'Desenhar',
  applyPartitionButton: 'Particionar',
  cancelButton: 'Cancelar',
  key: 'Chave',
  value: 'Valor',
  siblingNote: 'também preservado',
  winnerNote: 'exibido em todos os nós',
  describeAgreement: (count) => `${count} nós de acordo`,
  conflictResolvedNote: 'resolvido: um único valor',
  chartTitle: 'Pagamentos',
  settledPayments: 'liquidados',
  latePayments: 'atrasados',
  perSecond: '/s',
  describeTimeWindow: (seconds) => `últimos ${seconds} s`,
  describeChart: (settledPerSecond, lateCount) =>
    `Pagamentos por segundo, últimos dois minutos: ${settledPerSecond} liquidados, ${lateCount} atrasados`,
  longestPause: 'Maior pausa nos pagamentos',
  longestPauseExplanation: 'O maior intervalo entre dois pagamentos liquidados, desde o início da demo.',
  logHeading: 'Registro de eventos',
  paymentsView: {
    describeSituation,
    getSiteName,
    moneyLabel: 'detém',
    machinesLabel: 'Nós e processos do livro-razão',
    sharedNodeNote: 'serve aos dois',
    cutLinkNote: 'corte',
    formatProcessName: (processNumber) => `livro ${processNumber}`,
    describeProcessAction: (isKilled) => (isKilled ? 'iniciar este processo' : 'derrubar este processo'),
    describeWaitingPayments: (count) => `Parado: ${count} pagamentos aguardam`,
    cutSitesButton: 'Separar os sites',
    healCutButton: 'Religar os sites',
    spendButtons: { far: 'Pagar no Sul', twice: 'Tentar gastar duas vezes' },
    invitation:
      'O dinheiro de Zeca está no Norte. Faça-o pagar no Sul, ou nos dois de uma vez. Tente também num corte.',
    describeAttempt: {
      far: (amount) => `Zeca tem ${amount} no Norte, e paga no Sul:`,
      twice: (amount) => `Zeca tem ${amount}, e envia nos dois sites de uma vez:`,
    },
    outcomes: {
      pending: 'pendente …',
      settled: 'liquidado',
      'no-funds': 'recusado: sem saldo',
      'funds-unreachable': 'recusado: o dinheiro está no site inacessível',
      expired: 'recusado: fora do prazo',
      'id-reused': 'erro: o id já está em uso',
      archived: 'o resultado está no arquivo',
    },
    receipt: 'Comprovante',
    invalidReceipt: 'COMPROVANTE INVÁLIDO',
    checksHeading: 'Conferido ao vivo, até agora',
    checks: {
      'no-overdraft': 'Nenhuma conta fica negativa',
      'one-outcome': 'Cada pagamento tem um resultado',
      'money-kept': 'Nenhum dinheiro surge ou some',
      'in-time': 'Nada é aceito após o prazo',
      'payments-go-on': 'Uma falha só não para um site',
    },
  },
  node: 'Nó',
  mode: 'Modo',
  state: 'Estado',
  root: 'Raiz',
  peers: 'Pares P2P / HTTP',
  keys: 'Chaves',
  writes: 'Pagamentos',
  arrivals: 'Recebido por gossip / push / sync',
  condition: 'Condição',
  describeFault: formatFaultName,
  describeLogEntry,
  describeStep: {
    steady: () => ({
      title: 'Estado estável',
      hypothesis: 'Há pagamentos nos dois sites. Cada nó tem uma cópia de cada pagamento.',
      conclusion: 'Os dois sites pagaram, e todos os nós tinham o mesmo estado.',
    }),
    cutP2p: () => ({
      title: 'Queda do P2P',
      hypothesis: 'O P2P é cortado em todos os nós. O HTTP assume em segundos, e os pagamentos seguem.',
      conclusion: 'O HTTP assumiu, e os dois sites seguiram pagando.',
    }),
    cutHttp: () => ({
      title: 'Queda do HTTP',
      hypothesis: 'O P2P voltou, e o HTTP entre os nós é cortado. O P2P continua, e os pagamentos seguem.',
      conclusion: 'O P2P continuou, e os dois sites seguiram pagando.',
    }),
    kill: (node) => ({
      title: 'Queda de um nó',
      hypothesis: `${node} é derrubado. O Norte só precisa da maioria de seus nós, e os pagamentos seguem.`,
      conclusion: 'Os dois sites seguiram pagando. O nó voltou e se atualizou.',
    }),
    killLedger: () => ({
      title: 'Queda de um processo',
      hypothesis: 'O processo que liquida os pagamentos do Norte é derrubado. O outro assume.',
      conclusion: 'O outro processo assumiu, e os dois sites seguiram pagando.',
    }),
    split: () => ({
      title: 'Corte entre os sites',
      hypothesis: 'O país se divide em dois. Cada lado continua pagando com o dinheiro que detém.',
      conclusion: 'Os dois lados seguiram pagando.',
    }),
    price: () => ({
      title: 'O preço',
      hypothesis: 'Zeca tem o dinheiro, mas no Norte. Durante o corte, o Sul precisa recusá-lo.',
      conclusion: 'Um pagador com saldo foi recusado. É o preço de nunca pagar duas vezes.',
    }),
    twice: () => ({
      title: 'Sem gasto duplo',
      hypothesis: 'Zeca envia o mesmo dinheiro nos dois lados do corte. Só um pagamento é liquidado.',
      conclusion: 'Um pagamento foi liquidado, e o outro, recusado. Ambos têm comprovante válido.',
    }),
    heal: () => ({
      title: 'Recuperação',
      hypothesis: 'O corte é desfeito. Os nós se atualizam sozinhos.',
      conclusion: 'Todos os nós têm de novo o mesmo estado.',
    }),
    audit: () => ({
      title: 'Auditoria',
      hypothesis: 'Os livros são fechados. Eles batem com cada resposta dada aos pagadores.',
      conclusion:
        'Nenhum saldo negativo, nenhum pagamento duplicado, perdido ou pendente. A prova está em Evidências.',
    }),
  },
  stepStates: {
    waiting: 'pendente',
    announced: 'a seguir',
    running: 'em andamento',
    pass: 'confirmada',
    fail: 'refutada',
    inconclusive: 'inconclusiva',
    skipped: 'não executada',
  },
  hypothesis: 'Hipótese',
  describeStepDetail: (detail, formatter) => {
    switch (detail.type) {
      case 'audited':
        return `${formatter.formatCount(detail.transfers)} pagamentos liquidados`;
      case 'pause':
        return `maior pausa ${formatter.formatDuration(detail.ms)}`;
      case 'stalled':
        return 'os pagamentos deixaram de ser liquidados';
      case 'violation':
        return 'uma verificação do livro-razão falhou; veja Evidências';
      case 'error':
        return detail.text;
    }
  },
  describeTourResult: (passedCount, totalCount) => `${passedCount} de ${totalCount} hipóteses confirmadas`,
  closeButton: 'Fechar',
};

function formatFaultName(request: FaultRequest): string {
  return describeFault(request, FAULT_TEXTS);
}

function getSiteName(site: string): string {
  return SITE_NAMES[site] ?? site;
}

/** Returns the name of a single node or the number of several nodes, followed by the matching form of a verb. */
function formatNodesWithVerb(nodeNames: readonly string[], singularVerb: string, pluralVerb: string): string {
  if (nodeNames.length === 1) return `${nodeNames[0]} ${singularVerb}`;
  return `${nodeNames.length} nós ${pluralVerb}`;
}

function describePaymentStatus(stalledSites: readonly string[]): string {
  const [firstStalledSite] = stalledSites;
  if (firstStalledSite === undefined) return 'Os dois sites pagam';
  if (stalledSites.length > 1) return 'Nenhum site paga';
  return `O ${getSiteName(firstStalledSite)} não paga`;
}

function describeNode(node: NodeSummary): string {
  // An offline node has no mode, so only its problem is mentioned.
  const isOffline = node.condition !== null && node.mode === '';
  const parts = [
    node.name,
    node.condition,
    isOffline ? null : `modo ${node.mode}`,
    node.groupLetter === '' ? null : `estado ${node.groupLetter}`,
    `${node.p2pPeerCount} pares por P2P, ${node.httpPeerCount} por HTTP`,
  ];
  return parts.filter((part) => part !== null).join('; ');
}

function describeSituation(situation: Situation, formatter: NumberFormatter): string {
  switch (situation.type) {
    case 'well':
      return 'Dois sites liquidam pagamentos. Cada um detém parte do dinheiro e segue se uma máquina falhar.';
    case 'down': {
      const pause = formatter.formatDuration(situation.pauseMs);
      return `O ${getSiteName(situation.site)} não liquida há ${pause}. Pagadores aguardam.`;
    }
    case 'split':
      return 'Os sites não se alcançam. Cada um segue pagando com o dinheiro que detém.';
    case 'rejoining':
      return 'Os sites estão se sincronizando. Por ora, cada um paga só com o dinheiro que detém.';
    case 'nodes':
      return `${formatNodesWithVerb(situation.names, 'está', 'estão')} fora. Os dois sites seguem pagando.`;
    case 'process':
      return 'Um processo do livro-razão está fora. O outro processo do site liquida os pagamentos.';
    case 'lung': {
      const lungName = LUNG_NAMES[situation.lung];
      return `O ${lungName} está cortado. O outro pulmão leva os dados, e os dois sites seguem pagando.`;
    }
    case 'closed':
      return 'Os livros estão fechados para a auditoria. Os pagamentos voltam em instantes, num novo livro-razão.';
  }
}

function describeLogEntry(entry: LogEntry, formatter: NumberFormatter): string {
  switch (entry.type) {
    case 'started':
      return `${entry.nodes} nós ativos, e pagamentos em curso`;
    case 'mode':
      if (entry.to === 'NONE')
        return formatNodesWithVerb(entry.nodes, 'perdeu todos os pares', 'perderam todos os pares');
      if (entry.from === 'NONE')
        return `${formatNodesWithVerb(entry.nodes, 'voltou', 'voltaram')} a ter pares, por ${entry.to}`;
      return `${formatNodesWithVerb(entry.nodes, 'passou', 'passaram')} de ${entry.from} para ${entry.to}`;
    case 'reach':
      return entry.reach === 'up' ? `${entry.node} voltou a responder` : `${entry.node} não responde`;
    case 'states':
      return entry.count === 1
        ? 'Todos os nós estão de novo em sincronia'
        : `Os nós têm ${entry.count} estados diferentes`;
    case 'begun':
      return `Falha: ${formatFaultName(entry.request)}`;
    case 'ended':
      return `Falha desfeita: ${formatFaultName(entry.request)}`;
    case 'proof': {
      const droppedSuffix = entry.dropped > 0 ? ` (${formatter.formatCount(entry.dropped)} descartados)` : '';
      return entry.proven
        ? `Falha comprovada: ${formatFaultName(entry.request)}${droppedSuffix}`
        : `Falha não comprovada: ${formatFaultName(entry.request)}`;
    }
    case 'paying':
      return `O ${getSiteName(entry.site)} ${entry.isPaying ? 'voltou a pagar' : 'parou de pagar'}`;
    case 'audited': {
      const verdict = AUDIT_VERDICTS[entry.verdict] ?? 'inconclusiva';
      return `Auditoria: ${verdict}. Novo livro.`;
    }
    case 'reconciled': {
      const subjectAndVerb = formatNodesWithVerb(entry.nodes, 'recebeu', 'receberam');
      return `${subjectAndVerb} ${formatter.formatCount(entry.records)} registros que faltavam`;
    }
    case 'conflict':
      return `Escritas simultâneas em ${entry.key}: os dois valores foram preservados`;
    case 'settled':
      return `O conflito em ${entry.key} foi resolvido`;
    case 'written':
      return entry.outcome === 'ok'
        ? `${entry.key} foi escrita em ${entry.node}`
        : `${entry.node} não confirmou ${entry.key}`;
    case 'tour': {
      // The title of a step does not mention a node, so an empty node name is enough.
      const { title } = PORTUGUESE.describeStep[entry.step]('');
      return `Roteiro, ${title}: ${PORTUGUESE.stepStates[entry.state]}`;
    }
    case 'error':
      return `Erro do laboratório: ${entry.detail}`;
  }
}
