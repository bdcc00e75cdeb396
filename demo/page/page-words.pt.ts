/** The page in Brazilian Portuguese. */
import type { CutLung, FaultRequest, LogFact } from '../room/model.ts';
import type { Situation } from '../room/situation.ts';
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

const siteOf = (name: string): string => ({ north: 'Norte', south: 'Sul' })[name] ?? name;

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
  auditing: 'Auditando …',
  paying: ([down, ...more]) =>
    down === undefined
      ? 'Os dois sites pagam'
      : more.length > 0
        ? 'Nenhum site paga'
        : `O ${siteOf(down)} não paga`,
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
  longestPause: 'Maior pausa nos pagamentos',
  pauseMeans: 'O maior intervalo entre dois pagamentos liquidados, desde o início da demo.',
  log: 'Registro de eventos',
  story: {
    now: wordSituation,
    site: siteOf,
    holds: 'detém',
    machines: 'Nós e processos do livro-razão',
    shared: 'serve aos dois',
    cut: 'corte',
    process: (number) => `livro ${number}`,
    toggleProcess: (isKilled) => (isKilled ? 'iniciar este processo' : 'derrubar este processo'),
    waiting: (count) => `Parado: ${count} pagamentos aguardam`,
    split: 'Separar os sites',
    join: 'Religar os sites',
    spend: { far: 'Pagar no Sul', twice: 'Tentar gastar duas vezes' },
    invitation:
      'O dinheiro de Zeca está no Norte. Faça-o pagar no Sul, ou nos dois de uma vez. Tente também num corte.',
    tries: {
      far: (money) => `Zeca tem ${money} no Norte, e paga no Sul:`,
      twice: (money) => `Zeca tem ${money}, e envia nos dois sites de uma vez:`,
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
  faultName,
  fact: wordFact,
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
  detail: (detail, figures) => {
    switch (detail.type) {
      case 'audited':
        return `${figures.count(detail.transfers)} pagamentos liquidados`;
      case 'pause':
        return `maior pausa ${figures.duration(detail.ms)}`;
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

function wordSituation(situation: Situation, figures: Figures): string {
  switch (situation.type) {
    case 'well':
      return 'Dois sites liquidam pagamentos. Cada um detém parte do dinheiro e segue se uma máquina falhar.';
    case 'down':
      return `O ${siteOf(situation.site)} não liquida há ${figures.duration(situation.pauseMs)}. Pagadores aguardam.`;
    case 'split':
      return 'Os sites não se alcançam. Cada um segue pagando com o dinheiro que detém.';
    case 'rejoining':
      return 'Os sites estão se sincronizando. Por ora, cada um paga só com o dinheiro que detém.';
    case 'nodes':
      return `${nodesDo(situation.names, 'está', 'estão')} fora. Os dois sites seguem pagando.`;
    case 'process':
      return 'Um processo do livro-razão está fora. O outro processo do site liquida os pagamentos.';
    case 'lung':
      return `O ${LUNGS[situation.lung]} está cortado. O outro pulmão leva os dados, e os dois sites seguem pagando.`;
    case 'closed':
      return 'Os livros estão fechados para a auditoria. Os pagamentos voltam em instantes, num novo livro-razão.';
  }
}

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
    case 'paying':
      return `O ${siteOf(fact.site)} ${fact.isPaying ? 'voltou a pagar' : 'parou de pagar'}`;
    case 'audited':
      return `Auditoria: ${{ pass: 'aprovada', fail: 'REPROVADA' }[fact.verdict] ?? 'inconclusiva'}. Novo livro.`;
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
