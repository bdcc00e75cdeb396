/**
 * The Brazilian Portuguese texts of the demo's page (the control room). page-texts.ts documents where each text
 * appears, and page-texts.en.ts has the same texts in English.
 *
 * The page shows a cluster of nodes, and a payment ledger that runs on that cluster at two sites. A lung is one of a
 * node's two transports, P2P or HTTP. Zeca is the payer whom visitors control.
 */
import type { CutLung, FaultRequest, LogFact } from '../room/model.ts';
import type { Situation } from '../room/situation.ts';
import type { Figures } from './format.ts';
import { describeFault } from './page-words.ts';
import type { FaultWords, NodeSummary, PageWords } from './page-words.ts';

const LUNG_NAMES: Readonly<Record<CutLung, string>> = { p2p: 'P2P', http: 'HTTP', both: 'P2P e HTTP' };
const SITE_NAMES: Readonly<Record<string, string>> = { north: 'Norte', south: 'Sul' };
const AUDIT_VERDICTS: Readonly<Record<string, string>> = { pass: 'aprovada', fail: 'REPROVADA' };

const FAULT_TEXTS: FaultWords = {
  everywhere: 'todos os nós',
  cut: (lung, nodeList) => `Corte de ${LUNG_NAMES[lung]} · ${nodeList}`,
  partition: (lung, groupList) => {
    const lungSuffix = lung === 'both' ? '' : ` do ${LUNG_NAMES[lung]}`;
    return `Partição${lungSuffix} · ${groupList}`;
  },
  kill: (name) => `${name} derrubado`,
  freeze: (name) => `${name} congelado`,
};

export const PORTUGUESE: PageWords = {
  room: 'Sala de controle',
  connecting: 'Conectando ao laboratório …',
  stale: 'Conexão com o laboratório perdida. Os dados exibidos são antigos. Reconectando …',
  live: 'ao vivo',
  tour: 'Iniciar o roteiro',
  stopTour: 'Parar o roteiro',
  evidence: 'Evidências',
  auditing: 'Auditando …',
  paying: describePaymentStatus,
  language: 'Switch to English',
  theme: { dark: 'Tema claro', light: 'Tema escuro' },
  views: 'Visões',
  lattice: 'Malha',
  payments: 'Pagamentos',
  table: 'Tabela',
  states: (stateCount) => (stateCount === 1 ? 'Em sincronia' : `${stateCount} estados diferentes`),
  answering: (upCount, totalCount) => `${upCount} de ${totalCount} nós ativos`,
  carries: {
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
  nodeLabel: describeNode,
  stateLetter: (letter) => `Estado ${letter}`,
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
  everyNode: 'todos',
  search: 'Buscar um nó',
  cut: 'Cortar',
  cutLung: { p2p: 'P2P', http: 'HTTP', both: 'Ambos' },
  process: 'Processo',
  kill: 'Derrubar',
  freeze: 'Congelar',
  restart: 'Reiniciar',
  network: 'Rede',
  zone: 'Zona',
  cutZone: 'Isolar zona',
  partition: 'Particionar …',
  healAll: 'Desfazer tudo',
  data: 'Dados',
  write: 'Escrever …',
  conflict: 'Criar conflito',
  settle: 'Resolver',
  faults: 'Falhas ativas',
  noFaults: 'Nenhuma',
  heal: 'Desfazer',
  keptBack: (count) => `${count} descartados`,
  proven: 'comprovada',
  unproven: 'não comprovada',
  sides: 'Dois lados sem comunicação entre si',
  side: (index) => (index === 0 ? 'A' : 'B'),
  drawHint: 'Trace uma linha sobre a malha para dividi-la. Esc cancela.',
  draw: 'Desenhar',
  apply: 'Particionar',
  cancel: 'Cancelar',
  key: 'Chave',
  value: 'Valor',
  siblings: 'também preservado',
  winner: 'exibido em todos os nós',
  agreeing: (count) => `${count} nós de acordo`,
  settled: 'resolvido: um único valor',
  traffic: 'Pagamentos',
  acknowledged: 'liquidados',
  failed: 'atrasados',
  perSecond: '/s',
  lastSeconds: (seconds) => `últimos ${seconds} s`,
  trafficLabel: (settledPerSecond, lateCount) =>
    `Pagamentos por segundo, últimos dois minutos: ${settledPerSecond} liquidados, ${lateCount} atrasados`,
  longestPause: 'Maior pausa nos pagamentos',
  pauseMeans: 'O maior intervalo entre dois pagamentos liquidados, desde o início da demo.',
  log: 'Registro de eventos',
  story: {
    now: describeSituation,
    site: getSiteName,
    holds: 'detém',
    machines: 'Nós e processos do livro-razão',
    shared: 'serve aos dois',
    cut: 'corte',
    process: (processNumber) => `livro ${processNumber}`,
    toggleProcess: (isKilled) => (isKilled ? 'iniciar este processo' : 'derrubar este processo'),
    waiting: (count) => `Parado: ${count} pagamentos aguardam`,
    split: 'Separar os sites',
    join: 'Religar os sites',
    spend: { far: 'Pagar no Sul', twice: 'Tentar gastar duas vezes' },
    invitation:
      'O dinheiro de Zeca está no Norte. Faça-o pagar no Sul, ou nos dois de uma vez. Tente também num corte.',
    tries: {
      far: (amount) => `Zeca tem ${amount} no Norte, e paga no Sul:`,
      twice: (amount) => `Zeca tem ${amount}, e envia nos dois sites de uma vez:`,
    },
    outcome: {
      pending: 'pendente …',
      settled: 'liquidado',
      'no-funds': 'recusado: sem saldo',
      'funds-unreachable': 'recusado: o dinheiro está além do corte',
      expired: 'recusado: fora do prazo',
      'id-reused': 'erro: o id já está em uso',
      archived: 'o resultado está no arquivo',
    },
    receipt: 'Comprovante',
    invalid: 'COMPROVANTE INVÁLIDO',
    checked: 'Conferido ao vivo, até agora',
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
  faultName: formatFaultName,
  fact: describeLogEntry,
  step: {
    steady: () => ({
      title: 'Estado estável',
      hypothesis: 'Há pagamentos nos dois sites. Cada nó tem uma cópia de cada pagamento.',
      shown: 'Os dois sites pagaram, e todos os nós tinham o mesmo estado.',
    }),
    cutP2p: () => ({
      title: 'Queda do P2P',
      hypothesis: 'O P2P é cortado em todos os nós. O HTTP assume em segundos, e os pagamentos seguem.',
      shown: 'O HTTP assumiu, e os dois sites seguiram pagando.',
    }),
    cutHttp: () => ({
      title: 'Queda do HTTP',
      hypothesis: 'O P2P voltou, e o HTTP entre os nós é cortado. O P2P continua, e os pagamentos seguem.',
      shown: 'O P2P continuou, e os dois sites seguiram pagando.',
    }),
    kill: (node) => ({
      title: 'Queda de um nó',
      hypothesis: `${node} é derrubado. O Norte só precisa da maioria de seus nós, e os pagamentos seguem.`,
      shown: 'Os dois sites seguiram pagando. O nó voltou e se atualizou.',
    }),
    killLedger: () => ({
      title: 'Queda de um processo',
      hypothesis: 'O processo que liquida os pagamentos do Norte é derrubado. O outro assume.',
      shown: 'O outro processo assumiu, e os dois sites seguiram pagando.',
    }),
    split: () => ({
      title: 'Corte entre os sites',
      hypothesis: 'O país se divide em dois. Cada lado continua pagando com o dinheiro que detém.',
      shown: 'Os dois lados seguiram pagando.',
    }),
    price: () => ({
      title: 'O preço',
      hypothesis: 'Zeca tem o dinheiro, mas no Norte. Durante o corte, o Sul precisa recusá-lo.',
      shown: 'Um pagador com saldo foi recusado. É o preço de nunca pagar duas vezes.',
    }),
    twice: () => ({
      title: 'Sem gasto duplo',
      hypothesis: 'Zeca envia o mesmo dinheiro nos dois lados do corte. Só um pagamento é liquidado.',
      shown: 'Um pagamento foi liquidado, e o outro, recusado. Ambos têm comprovante válido.',
    }),
    heal: () => ({
      title: 'Recuperação',
      hypothesis: 'O corte é desfeito. Os nós se atualizam sozinhos.',
      shown: 'Todos os nós têm de novo o mesmo estado.',
    }),
    audit: () => ({
      title: 'Auditoria',
      hypothesis: 'Os livros são fechados. Eles batem com cada resposta dada aos pagadores.',
      shown:
        'Nenhum saldo negativo, nenhum pagamento duplicado, perdido ou pendente. A prova está em Evidências.',
    }),
  },
  verdict: {
    waiting: 'pendente',
    announced: 'a seguir',
    running: 'em andamento',
    pass: 'confirmada',
    fail: 'refutada',
    inconclusive: 'inconclusiva',
    skipped: 'não executada',
  },
  hypothesis: 'Hipótese',
  detail: (detail, formatter) => {
    switch (detail.type) {
      case 'audited':
        return `${formatter.count(detail.transfers)} pagamentos liquidados`;
      case 'pause':
        return `maior pausa ${formatter.duration(detail.ms)}`;
      case 'stalled':
        return 'os pagamentos deixaram de ser liquidados';
      case 'violation':
        return 'uma verificação do livro-razão falhou; veja Evidências';
      case 'error':
        return detail.text;
    }
  },
  tourEnded: (passedCount, totalCount) => `${passedCount} de ${totalCount} hipóteses confirmadas`,
  close: 'Fechar',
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
    node.letter === '' ? null : `estado ${node.letter}`,
    `${node.p2p} pares por P2P, ${node.http} por HTTP`,
  ];
  return parts.filter((part) => part !== null).join('; ');
}

function describeSituation(situation: Situation, formatter: Figures): string {
  switch (situation.type) {
    case 'well':
      return 'Dois sites liquidam pagamentos. Cada um detém parte do dinheiro e segue se uma máquina falhar.';
    case 'down': {
      const pause = formatter.duration(situation.pauseMs);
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

function describeLogEntry(entry: LogFact, formatter: Figures): string {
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
      const droppedSuffix = entry.dropped > 0 ? ` (${formatter.count(entry.dropped)} descartados)` : '';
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
      return `${subjectAndVerb} ${formatter.count(entry.records)} registros que faltavam`;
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
      const { title } = PORTUGUESE.step[entry.step]('');
      return `Roteiro, ${title}: ${PORTUGUESE.verdict[entry.state]}`;
    }
    case 'error':
      return `Erro do laboratório: ${entry.detail}`;
  }
}
