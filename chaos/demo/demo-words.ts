/** The texts of the demo in the terminal, in both languages. */
import type { Language } from '../../dashboard/language.ts';

/** The demo's claims about the cluster. Each is measured or proven. */
export type ClaimName =
  | 'steady'
  | 'cutBites'
  | 'failover'
  | 'carriedOut'
  | 'carriedIn'
  | 'healed'
  | 'failback'
  | 'freshAfterHeal'
  | 'killBites'
  | 'survivors'
  | 'caughtUp'
  | 'equalRoots'
  | 'nothingLost';

export interface DemoWords {
  readonly help: string;
  readonly mistake: (message: string) => string;
  readonly starting: Readonly<Record<'processes' | 'containers', (nodes: number) => string>>;
  readonly adopting: string;
  readonly started: (seconds: string) => string;
  readonly linked: (linked: number, nodes: number) => string;
  readonly portTaken: (wanted: number, port: number) => string;
  readonly open: (url: string) => string;
  readonly tooFewNodes: string;
  readonly ledger: (directory: string) => string;
  readonly expectSteady: (others: number) => string;
  readonly cut: (node: string, means: string) => string;
  readonly heal: (node: string) => string;
  readonly kill: (node: string) => string;
  readonly restart: (node: string) => string;
  readonly finish: string;
  readonly claims: Readonly<Record<ClaimName, string>>;
  readonly held: (claim: string, seconds: string) => string;
  readonly failed: (claim: string) => string;
  readonly unproven: (claim: string) => string;
  readonly swallowed: (chunks: number) => string;
  readonly read: (keys: number, nodes: number) => string;
  readonly missing: (node: string, key: string) => string;
  readonly verdict: Readonly<Record<'pass' | 'fail' | 'inconclusive', string>>;
  readonly stays: string;
  readonly tryThis: string;
  readonly stopping: string;
  readonly stopped: string;
  readonly leftover: (what: string) => string;
  readonly broken: (reason: string) => string;
}

export const DEMO_WORDS: Readonly<Record<Language, DemoWords>> = {
  en: {
    help: [
      'Starts five nodes on this machine, without Docker, and a page where you watch and break the cluster.',
      '',
      '  npm run demo                   opens the control room on http://127.0.0.1:7000; Ctrl-C ends it',
      '  npm run demo -- --port 7100    uses another port (default: 7000, or the next free one)',
      '  npm run demo -- --allow-host NAME   also answers under this name, behind a proxy or a port forward',
      '  npm run demo -- --cluster containers    runs the nodes in containers, which needs Docker',
      '  npm run demo -- --terminal     shows a scripted test in the terminal, and keeps the cluster running',
      '  npm run demo -- --once         the same, but ends after the verdict',
      '  npm run demo -- --nodes 7      starts 4 to 10 nodes (default 5), or 50 containers; the terminal takes 3 to 10',
      '  npm run demo -- --zones 3      spreads the nodes over zones',
      '  npm run demo -- --lang pt      en | pt (default: the system language)',
      '',
      'Exit code: 0 pass, 1 fail, 2 inconclusive (a fault is not proven), 3 demo error, 130 Ctrl-C.',
    ].join('\n'),
    mistake: (message) => `${message}\nnpm run demo -- --help lists all options.`,
    starting: {
      processes: (nodes) => `Starting ${nodes} nodes on loopback`,
      containers: (nodes) => `Starting ${nodes} nodes in containers`,
    },
    adopting: 'Looking for the nodes started by docker compose',
    started: (seconds) => `all nodes answer after ${seconds} s`,
    linked: (linked, nodes) => `${linked} of ${nodes} nodes have their links`,
    portTaken: (wanted, port) => `Port ${wanted} is in use. Using ${port} instead.`,
    open: (url) => `The control room is open:  ${url}   (Ctrl-C ends it)`,
    tooFewNodes: 'The control room needs at least 4 nodes: its ledger has two sites of two nodes each.',
    ledger: (directory) =>
      `The ledger (ledger/README.md) has its token and genesis.json in ${directory}. Its sites:`,
    expectSteady: (others) =>
      `Steady state. Expected: each node has ${others} P2P peers, and all roots are equal`,
    cut: (node, means) =>
      `Cutting P2P of ${node} (${means}). Expected: ${node} switches to HTTP, and writes still reach all nodes`,
    heal: (node) => `Lifting the cut. Expected: ${node} reconnects and returns to P2P`,
    kill: (node) => `Killing ${node} (SIGKILL). Expected: the others keep accepting writes`,
    restart: (node) => `Restarting ${node}. Expected: it still has what it acknowledged, and catches up`,
    finish: 'Stopping the clients. Expected: equal roots with a new write, and no acknowledged write lost',
    claims: {
      steady: 'all nodes on P2P with equal roots',
      cutBites: 'P2P is cut',
      failover: 'the node has switched to HTTP',
      carriedOut: 'a write on this node right after the cut has reached all nodes',
      carriedIn: 'a write on another node right after the cut has reached this node',
      healed: 'the cut is lifted',
      failback: 'the node is back on P2P',
      freshAfterHeal: 'a write made afterwards is on all nodes, with equal roots',
      killBites: 'the killed node is down',
      survivors: 'a write made after the kill is on all running nodes',
      caughtUp: 'after its restart, the node has caught up and uses P2P',
      equalRoots: 'a new write is on all nodes, with equal roots',
      nothingLost: 'no acknowledged write is lost',
    },
    held: (claim, seconds) => `${claim}: ${seconds} s`,
    failed: (claim) => `FAILED: ${claim}`,
    unproven: (claim) => `not proven: ${claim}`,
    swallowed: (chunks) => `${chunks} chunks dropped`,
    read: (keys, nodes) => `${keys} keys read on ${nodes} nodes`,
    missing: (node, key) => `${node} lacks ${key}`,
    verdict: { pass: 'PASS', fail: 'FAIL', inconclusive: 'INCONCLUSIVE' },
    stays: 'The cluster keeps running until Ctrl-C:',
    tryThis: 'Try:',
    stopping: 'Stopping',
    stopped: 'Stopped; nothing left behind.',
    leftover: (what) => `left behind: ${what}`,
    broken: (reason) => `Demo error: ${reason}`,
  },
  pt: {
    help: [
      'Inicia cinco nós nesta máquina, sem Docker, e uma página para observar e quebrar o cluster.',
      '',
      '  npm run demo                   abre a sala de controle em http://127.0.0.1:7000; Ctrl-C encerra',
      '  npm run demo -- --port 7100    usa outra porta (padrão: 7000, ou a próxima livre)',
      '  npm run demo -- --allow-host NOME   também responde por este nome, atrás de um proxy ou de um túnel',
      '  npm run demo -- --cluster containers    executa os nós em contêineres, o que requer Docker',
      '  npm run demo -- --terminal     mostra um teste roteirizado no terminal e mantém o cluster ativo',
      '  npm run demo -- --once         o mesmo, mas termina após o veredito',
      '  npm run demo -- --nodes 7      inicia de 4 a 10 nós (padrão: 5), ou 50 contêineres; no terminal, de 3 a 10',
      '  npm run demo -- --zones 3      distribui os nós por zonas',
      '  npm run demo -- --lang pt      en | pt (padrão: o idioma do sistema)',
      '',
      'Código de saída: 0 aprovado, 1 reprovado, 2 inconclusivo (falha não comprovada), 3 erro da demo, 130 Ctrl-C.',
    ].join('\n'),
    mistake: (message) => `${message}\nnpm run demo -- --help lista todas as opções.`,
    starting: {
      processes: (nodes) => `Iniciando ${nodes} nós em loopback`,
      containers: (nodes) => `Iniciando ${nodes} nós em contêineres`,
    },
    adopting: 'Procurando os nós iniciados pelo docker compose',
    started: (seconds) => `todos os nós respondem após ${seconds} s`,
    linked: (linked, nodes) => `${linked} de ${nodes} nós têm suas ligações`,
    portTaken: (wanted, port) => `A porta ${wanted} está em uso. Usando ${port}.`,
    open: (url) => `A sala de controle está aberta:  ${url}   (Ctrl-C encerra)`,
    tooFewNodes:
      'A sala de controle precisa de pelo menos 4 nós: seu livro-razão tem dois sites de dois nós.',
    ledger: (directory) =>
      `O livro-razão (ledger/README.md) tem token e genesis.json em ${directory}. Seus sites:`,
    expectSteady: (others) =>
      `Estado estável. Esperado: cada nó tem ${others} pares P2P, e todas as raízes são iguais`,
    cut: (node, means) =>
      `Cortando o P2P de ${node} (${means}). Esperado: ${node} passa a HTTP, e as escritas ainda chegam a todos`,
    heal: (node) => `Desfazendo o corte. Esperado: ${node} se reconecta e volta ao P2P`,
    kill: (node) => `Derrubando ${node} (SIGKILL). Esperado: os outros continuam aceitando escritas`,
    restart: (node) =>
      `Reiniciando ${node}. Esperado: ele ainda tem o que confirmou e recebe o que lhe falta`,
    finish:
      'Parando os clientes. Esperado: raízes iguais com uma escrita nova, e nenhuma escrita confirmada perdida',
    claims: {
      steady: 'todos os nós em P2P, com raízes iguais',
      cutBites: 'o P2P está cortado',
      failover: 'o nó passou a HTTP',
      carriedOut: 'uma escrita neste nó logo após o corte chegou a todos os nós',
      carriedIn: 'uma escrita em outro nó logo após o corte chegou a este nó',
      healed: 'o corte foi desfeito',
      failback: 'o nó voltou ao P2P',
      freshAfterHeal: 'uma escrita feita depois disso está em todos os nós, com raízes iguais',
      killBites: 'o nó derrubado está parado',
      survivors: 'uma escrita feita após a queda está em todos os nós ativos',
      caughtUp: 'após o reinício, o nó está atualizado e usa P2P',
      equalRoots: 'uma escrita nova está em todos os nós, com raízes iguais',
      nothingLost: 'nenhuma escrita confirmada foi perdida',
    },
    held: (claim, seconds) => `${claim}: ${seconds.replace('.', ',')} s`,
    failed: (claim) => `FALHOU: ${claim}`,
    unproven: (claim) => `não comprovado: ${claim}`,
    swallowed: (chunks) => `${chunks} blocos descartados`,
    read: (keys, nodes) => `${keys} chaves lidas em ${nodes} nós`,
    missing: (node, key) => `falta em ${node}: ${key}`,
    verdict: { pass: 'APROVADO', fail: 'REPROVADO', inconclusive: 'INCONCLUSIVO' },
    stays: 'O cluster continua ativo até Ctrl-C:',
    tryThis: 'Experimente:',
    stopping: 'Parando',
    stopped: 'Parado; nada ficou para trás.',
    leftover: (what) => `ficou para trás: ${what}`,
    broken: (reason) => `Erro da demo: ${reason}`,
  },
};
