/**
 * The Brazilian Portuguese texts of the demo's page (the control room). page-texts.ts documents where each text
 * appears, and page-texts.en.ts has the same texts in English.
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

const LUNG_NAMES: Readonly<Record<CutLung, string>> = { p2p: 'P2P', http: 'HTTP', both: 'P2P e HTTP' };
const SITE_NAMES: Readonly<Record<string, string>> = { north: 'Norte', south: 'Sul' };
const AUDIT_VERDICTS: Readonly<Record<AuditVerdict, string>> = {
  pass: 'aprovada',
  fail: 'REPROVADA',
  inconclusive: 'inconclusiva',
};
const SITE_LOSSES: Readonly<Record<DrillView['how'], string>> = {
  connected: 'Norte destruído ainda conectado',
  destroyed: 'Norte isolado e depois destruído',
  isolated: 'Norte isolado',
};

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
  evidenceDialog: {
    explanation: 'Cada livro-razão do roteiro tem seu próprio pacote assinado para baixar.',
    describePack: (ledgerNumber, { siteLoss, verdict }) => {
      const drill = siteLoss === null ? 'sem simulado' : SITE_LOSSES[siteLoss];
      return `Livro ${ledgerNumber}: ${drill} · auditoria ${AUDIT_VERDICTS[verdict]}`;
    },
  },
  auditing: 'Auditando …',
  describePaymentStatus,
  languageButton: 'Switch to English',
  themeButton: { dark: 'Tema claro', light: 'Tema escuro' },
  tabsLabel: 'Visões',
  lattice: 'Malha',
  payments: 'Pagamentos',
  table: 'Tabela',
  drill: 'Desastre',
  limits: 'Limites',
  limitsIntroduction: 'Este livro-razão demonstra resiliência. Não é um sistema de pagamentos completo.',
  limitDescriptions: [
    {
      title: 'A contingência pode perder pagamentos liquidados:',
      explanation: 'apenas os que o site liquidou enquanto estava isolado. Seus comprovantes informam isso.',
    },
    {
      title: 'Um pagador com saldo pode ser recusado durante um corte,',
      explanation: 'se o dinheiro está do outro lado.',
    },
    { title: 'Confia-se nos sites.', explanation: 'Quem tem a chave de um site pode mover dinheiro.' },
    {
      title: 'Qualquer nó pode ler qualquer pagamento.',
      explanation: 'Pagadores, recebedores e valores ficam visíveis para quem opera os nós.',
    },
    {
      title: 'Um único token movimenta todas as contas.',
      explanation:
        'Os pagadores não assinam nada, e não há bloqueio de contas. Cabe a um gateway autenticar os clientes.',
    },
    {
      title: 'Não há extrato,',
      explanation:
        'e o recebedor não é avisado. O livro-razão informa os saldos e o resultado de cada pagamento.',
    },
    {
      title: 'Um pagamento arquivado não tem comprovante.',
      explanation:
        'Guarde o comprovante ao recebê-lo. Depois, só uma auditoria do arquivo mostra o resultado.',
    },
    {
      title: '“Offline” não significa carteira offline.',
      explanation: 'Um site liquida mesmo isolado do outro, mas o pagador precisa de conexão com um site.',
    },
    {
      title: 'Tudo aqui roda em uma só máquina.',
      explanation: 'Os tempos medidos nada dizem sobre data centers reais nem sobre as redes entre eles.',
    },
  ],
  describeSyncStatus: (stateCount) => (stateCount === 1 ? 'Em sincronia' : `${stateCount} versões dos dados`),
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
    colour: 'mesma cor: mesmos dados',
  },
  describeNode,
  formatStateName: (letter) => `Versão ${letter}`,
  conditions: {
    killed: 'derrubado',
    frozen: 'congelado',
    down: 'sem resposta',
    starting: 'iniciando',
    cutP2p: 'sem P2P',
    cutHttp: 'sem HTTP',
    cutBoth: 'isolado',
  },
  modes: { P2P: 'P2P', HTTP: 'HTTP', NONE: 'NENHUM' },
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
  describeRunningCommand,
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
  exampleKey: 'saudação',
  value: 'Valor',
  siblingNote: 'também preservado',
  winnerNote: 'exibido em todos os nós',
  describeAgreement: (count) => `${count} nós de acordo`,
  conflictResolvedNote: 'resolvido: um único valor',
  chartTitle: 'Pagamentos',
  closedChartTitle: 'Livro auditado',
  settledPayments: 'liquidados',
  latePayments: 'atrasados',
  perSecond: '/s',
  describeTimeWindow: (seconds) => `últimos ${seconds} s`,
  describeChart: (settledCount, lateCount) =>
    `Gráfico dos pagamentos por segundo. Este livro-razão tem ${settledCount} liquidados e ${lateCount} atrasados.`,
  measures: {
    heading: 'Nível de serviço, incluindo as falhas provocadas',
    closedHeading: 'Nível de serviço do livro auditado, com as falhas provocadas',
    availability: {
      label: 'Disponibilidade',
      definition:
        'A parcela do tempo em que os sites liquidaram pagamentos. Toda pausa acima de 2 s é descontada.',
    },
    describeTarget: (percentage) => `meta de ${percentage},\nao longo de meses`,
    latency: {
      label: 'Latência mediana',
      definition:
        'O tempo entre o primeiro envio e a resposta definitiva ao pagador, com todas as novas tentativas.',
    },
    describeOverLimit: (seconds) => ({
      label: `Acima de ${seconds} s`,
      definition: `A parcela dos pagamentos cujo resultado o pagador não recebeu em ${seconds} s.`,
    }),
    overLimitNote: 'o limite do Pix',
    refused: {
      label: 'Recusas por falha',
      definition:
        'A parcela dos pagamentos expirados ou com o dinheiro inacessível. ' +
        'Há também pagadores que gastam sem saldo de propósito.',
    },
    describePayerRefusals: (percentage) => `mais ${percentage} por\nerro do pagador`,
    inDoubt: {
      label: 'Em dúvida',
      definition: 'Os pagamentos sem resultado há mais de 2 s. Eles ainda podem ser liquidados.',
    },
    inDoubtNote: 'sem resultado',
    expired: {
      label: 'Expirados',
      definition: 'Os pagamentos enviados a tempo, mas que o site não aceitou dentro do prazo.',
    },
    expiredNote: 'não serão pagos',
    longestPause: { label: 'Maior pausa', definition: 'O maior intervalo entre dois pagamentos liquidados.' },
  },
  logHeading: 'Registro de eventos',
  paymentsView: {
    describeSituation,
    getSiteName,
    moneyLabel: 'detém',
    inTransitLabel: 'Em trânsito entre os sites',
    totalLabel: 'Total no sistema',
    machinesLabel: 'Nós e processos do livro-razão',
    sharedNodeNote: 'atende aos dois',
    directLinkNote: 'enlace direto',
    cutLinkNote: 'cortado',
    waitingProcessNote: 'em espera',
    formatProcessName: (processNumber) => `proc. ${processNumber}`,
    describeProcessAction: (isKilled) => (isKilled ? 'iniciar este processo' : 'derrubar este processo'),
    describeWaitingPayments: (count) => `Fora do ar: ${count} pagamentos na fila`,
    cutSitesButton: 'Separar os sites',
    healCutButton: 'Religar os sites',
    spendButtons: { far: 'Pagar no Sul', twice: 'Tentar gastar duas vezes' },
    invitation:
      'O dinheiro do Zeca está no Norte. Pague no Sul, ou nos dois sites ao mesmo tempo. ' +
      'Tente também com os sites separados.',
    describeAttempt: {
      far: (amount) => `Zeca tem ${amount} no Norte e paga no Sul:`,
      twice: (amount) => `Zeca tem ${amount} e tenta gastar esse valor nos dois sites ao mesmo tempo:`,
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
      'one-outcome': 'Cada pagamento tem um só resultado',
      'money-kept': 'Dinheiro não surge nem some',
      'in-time': 'Nada é aceito após o prazo',
      'payments-go-on': 'Nenhuma falha única derruba um site',
    },
  },
  drillView: {
    destroyButton: 'Destruir o Norte',
    destroyConnectedButton: 'Destruir conectado',
    isolateButton: 'Apenas isolar',
    takeOverButton: 'Ativar contingência',
    returnButton: 'Religar o site antigo',
    explanation:
      'O Norte fica isolado e segue liquidando. Depois é destruído, ou apenas parece ter sido. Você decide, como ' +
      'operador, e ativa a contingência. Se for destruído ainda conectado, nenhum pagamento se perde.',
    successorNote: 'em contingência: agora nos nós do Sul',
    recoveryLabel: 'Recuperação após o comando',
    describeOutage: (duration) => `${duration} após a perda do site`,
    lostLabel: 'Pagamentos liquidados perdidos',
    describeLostAmount: (amount) => `${amount} a ressarcir.`,
    listButton: 'Ver a lista',
    lossExplanation:
      'Este dinheiro voltou aos pagadores; por isso o total não muda, mas ele falta aos recebedores. Os comprovantes ' +
      'assinados estão no pacote de evidências, em lost-receipts.jsonl.',
    describeOmittedPayments: (count) => `O pacote traz mais ${count}.`,
  },
  receiptDialog: {
    outcome: 'Resultado',
    amount: 'Valor',
    payer: 'Pagador',
    payee: 'Recebedor',
    acceptedAt: 'Recebido em',
    site: 'Assinado por',
    copies: 'Gravado',
    offsite: 'também fora do site',
    siteOnly: 'somente neste site',
    entry: 'Nº do lançamento',
    id: 'ID da transação',
    validNote: 'A assinatura do site é válida.',
    downloadButton: 'Baixar o JSON',
  },
  node: 'Nó',
  mode: 'Modo',
  state: 'Versão',
  root: 'Raiz',
  peers: 'Pares P2P / HTTP',
  keys: 'Chaves',
  arrivals: 'Recebido por gossip / push / sync',
  condition: 'Condição',
  describeFault: formatFaultName,
  describeLogEntry,
  describeStep: {
    cutP2p: () => ({
      title: 'Queda do P2P',
      hypothesis: 'O P2P é cortado em todos os nós. O HTTP assume em segundos, e os pagamentos seguem.',
      conclusion: 'O HTTP assumiu, e os dois sites seguiram liquidando.',
    }),
    cutHttp: () => ({
      title: 'Queda do HTTP',
      hypothesis: 'O P2P voltou, e o HTTP entre os nós é cortado. O P2P continua, e os pagamentos seguem.',
      conclusion: 'O P2P continuou, e os dois sites seguiram liquidando.',
    }),
    kill: (node) => ({
      title: 'Queda de um nó',
      hypothesis: `${node} é derrubado. O Norte só precisa da maioria de seus nós, e os pagamentos seguem.`,
      conclusion: 'Os dois sites seguiram liquidando. O nó voltou e se atualizou.',
    }),
    killLedger: () => ({
      title: 'Queda de um processo',
      hypothesis: 'O processo que liquida os pagamentos do Norte é derrubado. O outro assume.',
      conclusion: 'O outro processo assumiu, e os dois sites seguiram liquidando.',
    }),
    split: () => ({
      title: 'Corte entre os sites',
      hypothesis:
        'O país se divide. Os dois lados liquidam, mas Zeca não pode gastar no Sul o que tem no Norte.',
      conclusion:
        'Ambos liquidaram, mas um pagador com saldo foi recusado. É o preço de nunca pagar duas vezes.',
    }),
    twice: () => ({
      title: 'Sem gasto duplo',
      hypothesis:
        'Zeca envia o mesmo dinheiro nos dois lados. Só um pagamento é liquidado, e o corte é desfeito.',
      conclusion:
        'Um foi liquidado, e o outro, recusado, com comprovantes válidos. Os nós voltaram à sincronia.',
    }),
    destroy: () => ({
      title: 'Perda de um data center',
      hypothesis: 'O Norte é destruído enquanto está conectado. O Sul segue liquidando.',
      conclusion: 'O Sul segue no ar. O dinheiro do Norte fica indisponível até que uma pessoa decida.',
    }),
    takeOver: () => ({
      title: 'Contingência sem perda',
      hypothesis:
        'Um comando do operador reativa o Norte. A auditoria mostra que nada do que foi liquidado se perde.',
      conclusion:
        'O Norte voltou, e a auditoria achou todos os pagamentos liquidados. Começa um segundo livro.',
    }),
    destroyCutOff: () => ({
      title: 'O preço do isolamento',
      hypothesis:
        'Agora o Norte liquida isolado antes de ser destruído e reativado. Esses pagamentos se perdem.',
      conclusion: 'O Norte voltou. O que ele liquidou isolado se perdeu, e os comprovantes mostram o quê.',
    }),
    audit: () => ({
      title: 'Segunda auditoria',
      hypothesis: 'O segundo livro bate com cada resposta dada aos pagadores, exceto as perdas listadas.',
      conclusion:
        'Sem saldo negativo nem duplicidade, e toda perda está listada. Há dois pacotes em Evidências.',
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
      case 'takeover':
        return describeTakeover(detail.result, formatter);
      case 'lost-payment':
        return 'um pagamento liquidado se perdeu';
      case 'stalled':
        return 'os pagamentos deixaram de ser liquidados';
      case 'violation':
        return 'uma verificação do livro-razão falhou; veja Evidências';
      case 'undecided':
        return 'sem violação, mas nem tudo foi provado; veja Evidências';
      case 'error':
        return 'o passo não pôde ser concluído; veja o terminal';
    }
  },
  describeTourResult: (passedCount, totalCount) => `${passedCount} de ${totalCount} hipóteses confirmadas`,
  commandFailures: {
    unreachable: 'A demonstração não responde. Verifique no terminal se ela ainda está em execução.',
    invalid: 'A demonstração não aceita estes dados. Se há uma chave, escolha outra.',
    forbidden: 'A demonstração não aceita comandos desta página. Abra o endereço indicado no terminal.',
    crashed: 'A ação falhou. Os detalhes estão no terminal.',
  },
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
  if (firstStalledSite === undefined) return 'Dois sites no ar';
  if (stalledSites.length > 1) return 'Os dois sites fora do ar';
  return `Site ${getSiteName(firstStalledSite)} fora do ar`;
}

function describeRunningCommand(command: Command): string {
  if (command.do === 'restart') return `Reiniciando ${command.node} …`;
  if (command.do === 'take-over') return 'Ativando a contingência …';
  if (command.do === 'audit') return 'Auditando …';

  const isHealing = command.do === 'heal' || command.do === 'heal-all' || command.do === 'tour';
  return isHealing ? 'Desfazendo …' : 'Em andamento …';
}

function describeNode(node: NodeSummary): string {
  // An offline node has no mode, so only its problem is mentioned.
  const isOffline = node.condition !== null && node.mode === '';
  const parts = [
    node.name,
    node.condition,
    isOffline ? null : `modo ${node.mode}`,
    node.groupLetter === '' ? null : `versão ${node.groupLetter}`,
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
      return `${describePaymentStatus(situation.sites)}. Os pagadores aguardam há ${pause}.`;
    }
    case 'drill':
      return describeDrill(situation.drill);
    case 'split':
      return 'Os sites estão sem comunicação entre si. Cada um segue liquidando com o dinheiro que detém.';
    case 'rejoining':
      return 'Os sites estão se sincronizando. Por ora, cada um liquida só com o dinheiro que detém.';
    case 'restarting':
      return `O ${situation.node} está reiniciando. Os dois sites seguem liquidando.`;
    case 'nodes':
      return `${formatNodesWithVerb(situation.names, 'está', 'estão')} fora do ar. Os dois sites seguem liquidando.`;
    case 'process':
      return situation.state === 'stopped'
        ? 'Um processo do livro-razão está fora do ar. O outro processo do site liquida os pagamentos.'
        : 'Um processo do livro-razão está ativo, mas aguarda seus nós. Os dois sites seguem liquidando.';
    case 'lung': {
      const lungName = LUNG_NAMES[situation.lung];
      return `O ${lungName} está cortado. O outro pulmão transporta os dados, e os dois sites seguem liquidando.`;
    }
    case 'closed':
      return 'Os livros estão fechados para a auditoria. Os pagamentos voltam em instantes, num novo livro-razão.';
  }
}

function describeDrill({ how, stage }: DrillView): string {
  if (stage === 'returned')
    return 'O site antigo soube da contingência e parou sozinho. O botão Evidências encerra o simulado.';
  if (stage === 'taken-over')
    return 'O Norte opera em contingência, nos nós restantes. O botão Evidências encerra o simulado.';

  return how !== 'isolated'
    ? 'O site Norte foi destruído. Seu dinheiro fica indisponível até o operador ativar a contingência.'
    : 'O site Norte parece perdido, mas segue liquidando isolado. Na contingência, esses pagamentos se perdem.';
}

function describeTakeover({ recoveryMs, lostCount }: TakeoverResult, formatter: NumberFormatter): string {
  const recoveryTime = formatter.formatDuration(recoveryMs);
  return `recuperação em ${recoveryTime} · pagamentos perdidos: ${formatter.formatCount(lostCount)}`;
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
        : `Os nós têm ${entry.count} versões diferentes dos dados`;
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
      return `O site ${getSiteName(entry.site)} ${entry.isPaying ? 'voltou ao ar' : 'ficou fora do ar'}`;
    case 'takeover':
      return `Contingência: ${describeTakeover(entry.result, formatter)}`;
    case 'audited':
      return `Auditoria: ${AUDIT_VERDICTS[entry.verdict]}. Começa um novo livro-razão.`;
    case 'renewed':
      return 'Um novo livro-razão substitui o que ficou sem uso';
    case 'reconciled': {
      const subjectAndVerb = formatNodesWithVerb(entry.nodes, 'recebeu', 'receberam');
      return `${subjectAndVerb} ${formatter.formatCount(entry.records)} registros que faltavam`;
    }
    case 'conflict':
      return `Escritas simultâneas em ${entry.key}: os dois valores foram preservados`;
    case 'settled':
      return `O conflito em ${entry.key} foi resolvido`;
    case 'written':
      if (entry.unconfirmedCopies !== undefined)
        return `${entry.key} está guardada em ${entry.node}, mas sem maioria (cópias: ${entry.unconfirmedCopies})`;
      return entry.outcome === 'ok'
        ? `${entry.key} foi escrita em ${entry.node}`
        : `${entry.node} não confirmou ${entry.key}`;
    case 'tour': {
      // The title of a step does not mention a node, so an empty node name is enough.
      const { title } = PORTUGUESE.describeStep[entry.step]('');
      return `Roteiro, ${title}: ${PORTUGUESE.stepStates[entry.state]}`;
    }
    case 'error':
      return 'O laboratório relata um problema. Os detalhes estão no terminal.';
  }
}
