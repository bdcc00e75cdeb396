/** The messages that `npm run demo` prints in the terminal, in English and Portuguese. */
import type { Language } from '../language.ts';

export interface TerminalTexts {
  readonly help: string;
  /** Adds a pointer to `--help` to the message about an invalid command line. */
  readonly formatUsageError: (message: string) => string;
  /** Announces the start of the nodes, either as processes or as containers. */
  readonly formatStarting: Readonly<Record<'processes' | 'containers', (nodeCount: number) => string>>;
  /** Printed instead of the start message if Docker Compose has already started the nodes. */
  readonly searchingForComposeNodes: string;
  readonly formatStarted: (formattedDuration: string) => string;
  /** Reports how many nodes of a large cluster have connected to their peers. */
  readonly formatLinkProgress: (linkedCount: number, nodeCount: number) => string;
  readonly formatPortInUse: (defaultPort: number, actualPort: number) => string;
  /** Announces that the web page (the control room) is available. */
  readonly formatPageReady: (url: string) => string;
  readonly tooFewNodes: string;
  /**
   * This message and the next two reject an option and name its valid values. `option` includes the value that the user
   * gave.
   */
  readonly formatOutOfRange: (option: string, min: number, max: number) => string;
  readonly formatUnknownChoice: (option: string, choices: readonly string[]) => string;
  readonly formatInvalidHost: (option: string) => string;
  /** Rejects `--zones` for a cluster that the demo does not start itself. */
  readonly zonesNeedOwnCluster: string;
  readonly stopping: string;
  readonly stopped: string;
  /** Names a resource that the demo could not remove when it stopped. */
  readonly formatLeftover: (resource: string) => string;
  readonly formatError: (reason: string) => string;
}

export const TERMINAL_TEXTS: Readonly<Record<Language, TerminalTexts>> = {
  en: {
    help: [
      'Starts five nodes on this machine, without Docker, and a page where you watch and break the cluster.',
      '',
      '  npm run demo                   opens the control room on http://127.0.0.1:7000; Ctrl-C ends it',
      '  npm run demo -- --port 7100    uses another port (default: 7000, or the next free one)',
      '  npm run demo -- --allow-host NAME   also accepts this host name, behind a proxy or a port forward',
      '  npm run demo -- --cluster containers    runs the nodes in containers, which needs Docker',
      '  npm run demo -- --once         runs the tour without the page, and ends with its verdict',
      '  npm run demo -- --nodes 7      starts 5 to 10 nodes (default 5), or 50 containers',
      '  npm run demo -- --zones 3      spreads the nodes over zones',
      '  npm run demo -- --lang pt      en | pt (default: the system language)',
      '',
      'Exit code: 0 pass, 1 fail, 2 inconclusive (a fault was not verified), 3 demo error, 130 Ctrl-C.',
    ].join('\n'),
    formatUsageError: (message) => `${message}\nnpm run demo -- --help lists all options.`,
    formatStarting: {
      processes: (nodeCount) => `Starting ${nodeCount} nodes on loopback`,
      containers: (nodeCount) => `Starting ${nodeCount} nodes in containers`,
    },
    searchingForComposeNodes: 'Looking for the nodes started by docker compose',
    formatStarted: (duration) => `all nodes respond after ${duration}`,
    formatLinkProgress: (linkedCount, nodeCount) =>
      `${linkedCount} of ${nodeCount} nodes are connected to their peers`,
    formatPortInUse: (defaultPort, actualPort) =>
      `Port ${defaultPort} is in use. Using ${actualPort} instead.`,
    formatPageReady: (url) => `The control room is open:  ${url}   (Ctrl-C ends it)`,
    tooFewNodes:
      'The control room needs at least 5 nodes: each site of its ' +
      'ledger has two, and both share one. Use --nodes 5 or more.',
    formatOutOfRange: (option, min, max) => `${option} is invalid. Use a whole number from ${min} to ${max}.`,
    formatUnknownChoice: (option, choices) => `${option} is invalid. Use one of: ${choices.join(', ')}.`,
    formatInvalidHost: (option) => `${option} is invalid. Use a host name, such as demo.example.org.`,
    zonesNeedOwnCluster: '--zones works only with --cluster processes or --cluster containers.',
    stopping: 'Stopping',
    stopped: 'Stopped; nothing left behind.',
    formatLeftover: (resource) =>
      `The clean-up failed, and left behind: ${resource}. Run \`npm ` +
      'run chaos -- clean` to remove the remaining resources.',
    formatError: (reason) => `Demo error: ${reason}`,
  },
  pt: {
    help: [
      'Inicia cinco nós nesta máquina, sem Docker, e uma página para observar e quebrar o cluster.',
      '',
      '  npm run demo                   abre a sala de controle em http://127.0.0.1:7000; Ctrl-C encerra',
      '  npm run demo -- --port 7100    usa outra porta (padrão: 7000, ou a próxima livre)',
      '  npm run demo -- --allow-host NOME   também aceita este nome de host, atrás de um proxy ou de um túnel',
      '  npm run demo -- --cluster containers    executa os nós em contêineres, o que requer Docker',
      '  npm run demo -- --once         executa o roteiro sem a página e termina com o veredito',
      '  npm run demo -- --nodes 7      inicia de 5 a 10 nós (padrão: 5), ou 50 contêineres',
      '  npm run demo -- --zones 3      distribui os nós por zonas',
      '  npm run demo -- --lang pt      en | pt (padrão: o idioma do sistema)',
      '',
      'Código de saída: 0 aprovado, 1 reprovado, 2 inconclusivo (falha não comprovada), 3 erro da demo, 130 Ctrl-C.',
    ].join('\n'),
    formatUsageError: (message) => `${message}\nnpm run demo -- --help lista todas as opções.`,
    formatStarting: {
      processes: (nodeCount) => `Iniciando ${nodeCount} nós em loopback`,
      containers: (nodeCount) => `Iniciando ${nodeCount} nós em contêineres`,
    },
    searchingForComposeNodes: 'Procurando os nós iniciados pelo docker compose',
    formatStarted: (duration) => `todos os nós respondem após ${duration}`,
    formatLinkProgress: (linkedCount, nodeCount) =>
      `${linkedCount} de ${nodeCount} nós estão conectados a seus pares`,
    formatPortInUse: (defaultPort, actualPort) => `A porta ${defaultPort} está em uso. Usando ${actualPort}.`,
    formatPageReady: (url) => `A sala de controle está aberta:  ${url}   (Ctrl-C encerra)`,
    tooFewNodes:
      'A sala de controle precisa de pelo menos 5 nós: cada site tem ' +
      'dois, e ambos compartilham um. Use --nodes 5 ou mais.',
    formatOutOfRange: (option, min, max) => `${option} é inválido. Use um número inteiro de ${min} a ${max}.`,
    formatUnknownChoice: (option, choices) => `${option} é inválido. Use um destes: ${choices.join(', ')}.`,
    formatInvalidHost: (option) => `${option} é inválido. Use um nome de host, como demo.example.org.`,
    zonesNeedOwnCluster: '--zones só funciona com --cluster processes ou --cluster containers.',
    stopping: 'Parando',
    stopped: 'Parado; nada ficou para trás.',
    formatLeftover: (resource) =>
      `A limpeza falhou, e ficou para trás: ${resource}. Execute \`npm ` +
      'run chaos -- clean` para remover os recursos restantes.',
    formatError: (reason) => `Erro da demo: ${reason}`,
  },
};
