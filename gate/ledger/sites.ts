/** The ledger (ledger/README.md) on a cluster of real nodes: its files, its commands, and its processes' links. */
import { execFile } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { makeScratchDirectory, NodeStartError, removeLabDirectory, TcpProxy } from 'aethel-chaos/plugin';
import type { Death } from 'aethel-chaos/plugin';
import { waitForAll } from '../util/errors.ts';
import type { LatticeNode } from '../cluster/cluster.ts';
import { reserveFreePorts } from '../cluster/processes/free-ports.ts';
import { layoutOf, type LedgerLayout, type Placed } from './layout.ts';
import { LedgerProcess } from './process.ts';

export interface LedgerOptions {
  readonly cluster: {
    readonly nodes: readonly Pick<LatticeNode, 'name' | 'url'>[];
    readonly apiToken: string | null;
    /** `authority`: of the nodes' TLS certificate, PEM */
    readonly bank?: { readonly caCertificate: string } | null;
  };
  /** by account: its centavos, which the sites share equally */
  readonly issued: Readonly<Record<string, number>>;
  /** default: the ledger's own */
  readonly checkpointEvery?: number;
  /** default: this checkout's ledger/main.ts */
  readonly program?: string | undefined;
  /** see `ProcessOptions`; default false */
  readonly hasLowPriority?: boolean;
  readonly signal?: AbortSignal;
  /** called for each process that exits unexpectedly */
  readonly died?: (death: Death) => void;
}

const PROGRAM = fileURLToPath(new URL('../../ledger/main.ts', import.meta.url));
const OUTPUT_BYTES_MAX = 2 ** 30;
const SILENCE = { silence: 'both' } as const;

export class Ledger {
  /** has a directory for each site and for the operator, and the logs */
  readonly directory = makeScratchDirectory('ledger');
  readonly layout: LedgerLayout;
  /** in the order of the layout, and then those that were added */
  readonly processes: LedgerProcess[] = [];
  readonly #options: LedgerOptions;
  /** A restarted node may have another port, and a cut must reach the processes too. */
  readonly #links: { readonly from: string; readonly to: string; readonly proxy: TcpProxy }[] = [];

  private constructor(options: LedgerOptions) {
    this.#options = options;
    this.layout = layoutOf(options.cluster.nodes.map(({ name }) => name));
  }

  /** Resolves when every process serves. Cleans up if it fails. @throws NodeStartError, or the signal's reason */
  static async start(options: LedgerOptions): Promise<Ledger> {
    const ledger = new Ledger(options);
    try {
      await ledger.#open();
      return ledger;
    } catch (error) {
      await ledger.close();
      throw error;
    }
  }

  /** A further process, which does not run yet. */
  async add(placed: Placed, nodes: readonly string[]): Promise<LedgerProcess> {
    const { program = PROGRAM, died, hasLowPriority = false } = this.#options;
    const { name, site, home } = placed;
    const [port = 0] = await reserveFreePorts(1);
    const urls = await Promise.all(nodes.map((node) => this.#link(home, node)));
    const own = path.join(this.directory, site);
    const args = [program, 'serve', '--dir', own, '--site', site, '--port', String(port), '--nodes', ...urls];
    const added = new LedgerProcess({
      ...placed,
      port,
      died,
      hasLowPriority,
      args: [...args, ...this.#tokenArgs],
      env: this.#env,
      token: readFileSync(path.join(own, 'token'), 'utf8').trim(),
      logFile: path.join(this.directory, `${name}.log`),
    });
    this.processes.push(added);
    return added;
  }

  /** Silences the links from each process to the nodes that its home is cut off from, and heals the others. */
  cut(areApart: (a: string, b: string) => boolean): void {
    for (const { from, to, proxy } of this.#links) proxy[areApart(from, to) ? 'impose' : 'lift'](SILENCE);
  }

  /** Writes an export of each site to a file. @returns the sources of an audit */
  async export(): Promise<readonly string[]> {
    const sources = Array.from(
      Map.groupBy(this.processes, ({ site }) => site),
      async ([site, processes]) => {
        const [file, archive] = [
          path.join(this.directory, `${site}.jsonl`),
          path.join(this.directory, site, 'archive'),
        ];
        const answers = await Promise.all(processes.map((one) => one.ask('/export')));
        writeFileSync(file, answers.find((text) => text.startsWith('{"payload"')) ?? '');
        return existsSync(archive) ? [file, archive] : [file];
      },
    );
    return (await Promise.all(sources)).flat();
  }

  /** Runs a command of the ledger, such as `['receipt', '-']`. @param party whose directory it gets */
  run(
    words: readonly string[],
    input = '',
    party = 'operator',
  ): Promise<{ readonly exitCode: number | null; readonly output: string }> {
    const { program = PROGRAM } = this.#options;
    return new Promise((resolve) => {
      const args = [program, ...words, '--dir', path.join(this.directory, party)];
      const options = { maxBuffer: OUTPUT_BYTES_MAX, env: this.#env };
      const child = execFile(process.execPath, args, options, (error, stdout, stderr) =>
        resolve({ exitCode: child.exitCode, output: error === null ? stdout : stdout + stderr }),
      );
      child.stdin?.on('error', () => undefined).end(input);
    });
  }

  /** Idempotent. */
  async close(): Promise<void> {
    await Promise.all(this.processes.map((one) => one.kill()));
    await Promise.all(this.#links.map(({ proxy }) => proxy.close()));
    removeLabDirectory(this.directory);
  }

  async #open(): Promise<void> {
    const { cluster, issued, checkpointEvery, signal } = this.#options;
    const { witnesses, processes } = this.layout;
    writeFileSync(path.join(this.directory, 'lattice.token'), cluster.apiToken ?? '', { mode: 0o600 });
    writeFileSync(path.join(this.directory, 'ca.pem'), cluster.bank?.caCertificate ?? '');
    const sites = Object.entries(witnesses).map(
      ([site, nodes]) => `${site}=${nodes.map((one) => this.#node(one).url).join()}`,
    );
    const accounts = Object.entries(issued).map((pair) => pair.join('='));
    const words = ['init', '--sites', ...sites, '--accounts', ...accounts];
    if (checkpointEvery !== undefined) words.push('--checkpoint-every', String(checkpointEvery));
    const { exitCode, output } = await this.run([...words, ...this.#tokenArgs], '', '.');
    signal?.throwIfAborted();
    if (exitCode !== 0) throw new NodeStartError('the ledger', 'init failed', output);
    for (const placed of processes) await this.add(placed, witnesses[placed.site] ?? []);
    await waitForAll(this.processes.map((one) => one.start()));
    await waitForAll(this.processes.map((one) => one.untilServing(signal)));
  }

  /** @returns its URL */
  async #link(from: string, to: string): Promise<string> {
    const proxy = new TcpProxy(() => {
      const { hostname: host, port } = new URL(this.#node(to).url);
      return { host, port: Number(port) };
    });
    this.#links.push({ from, to, proxy });
    return `${this.#options.cluster.bank ? 'https' : 'http'}://127.0.0.1:${await proxy.listen()}`;
  }

  #node(name: string): Pick<LatticeNode, 'url'> {
    const node = this.#options.cluster.nodes.find((one) => one.name === name);
    if (node === undefined) throw new RangeError(`there is no node ${name}`);
    return node;
  }

  get #tokenArgs(): readonly string[] {
    return ['--lattice-token-file', path.join(this.directory, 'lattice.token')];
  }

  get #env(): NodeJS.ProcessEnv {
    const { bank } = this.#options.cluster;
    // `init` fills the cache, which halves the start of each process.
    const cache = { NODE_COMPILE_CACHE: path.join(this.directory, 'compiled') };
    return {
      ...process.env,
      ...cache,
      ...(bank && { NODE_EXTRA_CA_CERTS: path.join(this.directory, 'ca.pem') }),
    };
  }
}
