/** The page in Brazilian Portuguese. */
import type { CutLung, FaultRequest, LogFact } from '../room/model.ts';
import type { Figures } from './format.ts';
import { describeFault } from './page-words.ts';
import type { FaultWords, PageWords } from './page-words.ts';

const LUNGS: Readonly<Record<CutLung, string>> = { p2p: 'P2P', http: 'HTTP', both: 'P2P e HTTP' };

const FAULT_WORDS: FaultWords = {
  everywhere: 'todos os nós',
  cut: (lung, nodes) => `Corte de ${LUNGS[lung]} · ${nodes}`,
  partition: (lung, groups) => `Partição${lung === 'both' ? '' : ` do ${LUNGS[lung]}`} · ${groups}`,
  kill: (node) => `${node} derrubado`,
  freeze: (node) => `${node} congelado`,
};

const faultName = (one: FaultRequest): string => describeFault(one, FAULT_WORDS);

/** With the verb that agrees with their number. */
const nodesDo = (nodes: readonly string[], one: string, many: string): string =>
  nodes.length === 1 ? `${nodes[0]} ${one}` : `${nodes.length} nós ${many}`;

export const PORTUGUESE: PageWords = {
  room: 'Sala de controle',
  connecting: 'Conectando ao laboratório …',
  stale: 'Conexão com o laboratório perdida. Os dados exibidos são antigos. Reconectando …',
  live: 'ao vivo',
  tour: 'Iniciar o roteiro',
  stopTour: 'Parar o roteiro',
  evidence: 'Evidências',
  language: 'Switch to English',
  theme: { dark: 'Tema claro', light: 'Tema escuro' },
  views: 'Visões',
  lattice: 'Malha',
  payments: 'Pagamentos',
  table: 'Tabela',
  states: (count) => (count === 1 ? 'Em sincronia' : `${count} estados diferentes`),
  answering: (up, all) => `${up} de ${all} nós ativos`,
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
  nodeLabel: (node) =>
    [
      node.name,
      node.condition,
      node.condition === null || node.mode !== '' ? `modo ${node.mode}` : null,
      node.letter === '' ? null : `estado ${node.letter}`,
      `${node.p2p} pares por P2P, ${node.http} por HTTP`,
    ]
      .filter((part) => part !== null)
      .join('; '),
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
  trafficLabel: (rate, failed) =>
    `Pagamentos por segundo, últimos dois minutos: ${rate} liquidados, ${failed} atrasados`,
  recovery: 'Recuperação',
  recovering: 'recuperando …',
  noRecovery: 'Nenhuma falha até agora',
  recoveredFrom: (what) => `após: ${what}`,
  afterHeal: (what) => `após desfazer: ${what}`,
  recoveryScale: 'Tempos de recuperação desta sessão',
  log: 'Registro de eventos',
  ledger: {
    status: {
      serving: 'pagando',
      paused: 'em pausa',
      forked: 'bifurcado',
      faulty: 'com defeito',
      silent: 'sem resposta',
    },
    perSecond: 'liquidados/s',
    without: (sites) => `sem ${sites}`,
    reportedBy: (site) => `Cotas em R$, segundo ${site}`,
    account: 'Conta',
    frozen: 'congelada',
    inTransit: 'Em trânsito',
    balance: 'Saldo',
    cut: 'Separar os sites',
    join: 'Religar os sites',
    spendTwice: 'Tentar gastar duas vezes',
    invitation:
      'Zeca enviará todo o saldo a dois recebedores, em dois sites ao mesmo tempo. Tente também num corte.',
    tries: (payer, money) => `${payer} tem ${money} e os envia duas vezes:`,
    attempt: (site, payee) => `Em ${site}, para ${payee}`,
    outcome: {
      pending: 'pendente …',
      settled: '✓ liquidado',
      'no-funds': '✗ rejeitado: sem saldo',
      'funds-unreachable': '✗ rejeitado: saldo em site inalcançável',
      'id-reused': '✗ erro: o id já está em uso',
    },
    receipt: 'Comprovante',
    valid: 'válido, conferido sem a rede',
    invalid: 'INVÁLIDO',
    refill: (payer) => `Depois, ${payer} recebe um novo saldo, que a tabela mostra.`,
    tally: (tally, { count, money }) =>
      `Menor saldo ou cota: ${tally.lowest === null ? '–' : money(tally.lowest)}. ` +
      `Gastos duplos: ${count(tally.spentTwice)}. Ids com dois resultados: ${count(tally.twoOutcomes)}. ` +
      `Rejeitados:\u00a0${count(tally.rejected)}. Pendentes:\u00a0${count(tally.pending)}.`,
    price:
      'O preço: um pagador com saldo pode ser recusado durante um corte, e um site pausa enquanto um de seus nós ' +
      'está parado. Um site que mente é detectado, não impedido. Um site pode perder no máximo um disco por vez.',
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
  faultName,
  fact: wordFact,
  step: {
    steady: () => ({
      title: 'Estado estável',
      hypothesis: 'Há pagamentos em todos os sites. O gossip os replica, e todos os nós têm o mesmo estado.',
      shown: 'Todos os nós usaram P2P e tinham o mesmo estado. Nenhum pagamento atrasou.',
    }),
    cutP2p: () => ({
      title: 'Queda do P2P',
      hypothesis: 'O P2P é cortado em todos os nós. O HTTP assume em segundos, e os pagamentos seguem.',
      shown: 'O HTTP assumiu, e os nós seguiram em sincronia. Nenhum pagamento atrasou.',
    }),
    cutHttp: () => ({
      title: 'Queda do HTTP',
      hypothesis: 'O P2P voltou, e o HTTP entre os nós é cortado. O P2P continua, e os pagamentos seguem.',
      shown: 'O P2P continuou, e os nós seguiram em sincronia. Nenhum pagamento atrasou.',
    }),
    kill: (node) => ({
      title: 'Queda de um nó',
      hypothesis: `${node} é derrubado. Seu site pausa até o nó voltar; os outros continuam pagando.`,
      shown: 'Só esse site pausou. Ele retomou quando o nó voltou.',
    }),
    split: () => ({
      title: 'Corte entre os sites',
      hypothesis: 'A rede se divide em duas. Cada lado continua pagando com as cotas que detém.',
      shown: 'Os dois lados liquidaram pagamentos e mostraram congeladas as cotas do outro.',
    }),
    twice: () => ({
      title: 'Gasto duplo',
      hypothesis: 'Zeca envia o mesmo dinheiro nos dois lados do corte. Só um pagamento é liquidado.',
      shown: 'Um pagamento foi liquidado, com comprovante válido. O outro foi rejeitado.',
    }),
    heal: () => ({
      title: 'Recuperação',
      hypothesis: 'O corte é desfeito. Os nós se atualizam, e nenhuma cota fica congelada.',
      shown: 'Todos os nós têm o mesmo estado, e nenhuma cota está congelada.',
    }),
    audit: () => ({
      title: 'Auditoria',
      hypothesis: 'Não há saldo negativo, e os saldos batem com as respostas dadas aos pagadores.',
      shown: 'Nenhum saldo negativo, id liquidado duas vezes, pagamento perdido ou pendente.',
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
  detail: (detail, figures) => {
    switch (detail.type) {
      case 'audited':
        return `${figures.count(detail.transfers)} pagamentos liquidados`;
      case 'failed-requests':
        return detail.count === 1
          ? '1 pagamento atrasou'
          : `${figures.count(detail.count)} pagamentos atrasaram`;
      case 'stalled':
        return 'os pagamentos deixaram de ser liquidados';
      case 'violation':
        return 'uma verificação do livro-razão falhou; veja Evidências';
      case 'error':
        return detail.text;
    }
  },
  tourEnded: (passed, all) => `${passed} de ${all} hipóteses confirmadas`,
  close: 'Fechar',
};

function wordFact(fact: LogFact, figures: Figures): string {
  switch (fact.type) {
    case 'started':
      return `${fact.nodes} nós ativos, e pagamentos em curso`;
    case 'mode':
      if (fact.to === 'NONE') return nodesDo(fact.nodes, 'perdeu todos os pares', 'perderam todos os pares');
      if (fact.from === 'NONE')
        return `${nodesDo(fact.nodes, 'voltou', 'voltaram')} a ter pares, por ${fact.to}`;
      return `${nodesDo(fact.nodes, 'passou', 'passaram')} de ${fact.from} para ${fact.to}`;
    case 'reach':
      return fact.reach === 'up' ? `${fact.node} voltou a responder` : `${fact.node} não responde`;
    case 'states':
      return fact.count === 1
        ? 'Todos os nós estão de novo em sincronia'
        : `Os nós têm ${fact.count} estados diferentes`;
    case 'begun':
      return `Falha: ${faultName(fact.request)}`;
    case 'ended':
      return `Falha desfeita: ${faultName(fact.request)}`;
    case 'proof': {
      const dropped = fact.dropped > 0 ? ` (${figures.count(fact.dropped)} descartados)` : '';
      return fact.proven
        ? `Falha comprovada: ${faultName(fact.request)}${dropped}`
        : `Falha não comprovada: ${faultName(fact.request)}`;
    }
    case 'recovered':
      return fact.after === 'fault'
        ? `As escritas chegam a todos os nós ativos ${figures.duration(fact.tookMs)} após o início da falha`
        : `Todos os nós estão atualizados ${figures.duration(fact.tookMs)} após o fim da falha`;
    case 'reconciled':
      return `${nodesDo(fact.nodes, 'recebeu', 'receberam')} ${figures.count(fact.records)} registros que faltavam`;
    case 'conflict':
      return `Escritas simultâneas em ${fact.key}: os dois valores foram preservados`;
    case 'settled':
      return `O conflito em ${fact.key} foi resolvido`;
    case 'written':
      return fact.outcome === 'ok'
        ? `${fact.key} foi escrita em ${fact.node}`
        : `${fact.node} não confirmou ${fact.key}`;
    case 'tour':
      return `Roteiro, ${PORTUGUESE.step[fact.step]('').title}: ${PORTUGUESE.verdict[fact.state]}`;
    case 'error':
      return `Erro do laboratório: ${fact.detail}`;
  }
}
