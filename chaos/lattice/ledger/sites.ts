/**
 * The ledger (ledger/README.md) on a cluster of real nodes: one process on this machine for each site. The lab knows it
 * only by its command line and its HTTP API. Each process talks only to its own nodes, so a cut between those nodes and
 * the others separates the sites.
 */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { z } from 'zod';
import { freePorts } from '../cluster/processes/free-ports.ts';
import { TcpProxy } from '../cluster/processes/proxy.ts';
import {
  allOrFirstError,
  endOfLog,
  makeScratchDirectory,
  NodeStartError,
  poll,
  removeLabDirectory,
} from '../../plugin.ts';
import type { Death } from '../../plugin.ts';
import type { LatticeNode } from '../cluster/cluster.ts';
import type { Payment } from './ops.ts';

export interface LedgerOptions {
  readonly cluster: {
    readonly nodes: readonly Pick<LatticeNode, 'name' | 'url'>[];
    readonly apiToken: string | null;
    /** `authority`: of the nodes' TLS certificate, PEM */
    readonly bank?: { readonly authority: string } | null;
  };
  /** by site: the names of its nodes */
  readonly sites: Readonly<Record<string, readonly string[]>>;
  /** by account: its centavos, which the sites share equally */
  readonly issued: Readonly<Record<string, number>>;
  /** default: this checkout's ledger/main.ts */
  readonly program?: string | undefined;
  readonly signal?: AbortSignal;
  /** called for each process that exits unexpectedly */
  readonly died?: (death: Death) => void;
}

export type Transfer = Pick<Payment, 'id' | 'from' | 'to' | 'amount'>;

export interface Answer {
  readonly outcome: Payment['outcome'];
  /** of a settled transfer; `payload` is JSON */
  readonly receipt?: { readonly payload: string; readonly signature: string };
}

/** The answer of `GET /accounts`. */
const Report = z.object({
  status: z.string(),
  sites: z.array(z.object({ name: z.string(), sequence: z.number(), frozen: z.boolean() })),
  accounts: z.array(
    z.object({
      name: z.string(),
      balance: z.number(),
      shares: z.record(z.string(), z.number()),
      in_transit: z.number(),
    }),
  ),
});
export type Report = z.infer<typeof Report>;

const TransferAnswer = z.union([
  z.object({
    outcome: z.literal('settled'),
    receipt: z.object({ payload: z.string(), signature: z.string() }),
  }),
  z
    .object({ reason: z.enum(['no-funds', 'funds-unreachable']) })
    .transform(({ reason }) => ({ outcome: reason })),
  z.object({ outcome: z.literal('pending') }),
  z.object({ title: z.literal('id-reused') }).transform(({ title }) => ({ outcome: title })),
]);

/** The sites of the lab's scenarios. Further nodes belong to neither. */
export const TWO_SITES = { north: ['node1', 'node2'], south: ['node3', 'node4'] } as const;

const PROGRAM = fileURLToPath(new URL('../../../ledger/main.ts', import.meta.url));
const START = { everyMs: 50, budgetMs: 60_000 };
const ANSWER_LIMIT_MS = 10_000;
const OUTPUT_BYTES_MAX = 2 ** 30;
const AUTHORITY_FILE = 'lattice-ca.pem';

export class Ledger {
  /** has genesis.json, the keys, the token and the logs */
  readonly directory = makeScratchDirectory('ledger');
  /** one for each site in their order, and then the clones */
  readonly processes: LedgerProcess[] = [];
  readonly #options: LedgerOptions;
  /** by node. A restarted node may have another port, and a witness needs a fixed address. */
  readonly #proxies = new Map<string, TcpProxy>();

  private constructor(options: LedgerOptions) {
    this.#options = options;
  }

  /** Resolves when every site serves. Cleans up if it fails. @throws NodeStartError, or the signal's reason */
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

  /** A further process of a site, which does not run yet. */
  async add(site: string): Promise<LedgerProcess> {
    const { program = PROGRAM, died } = this.#options;
    const [port = 0] = await freePorts(1);
    const args = [program, 'serve', '--dir', this.directory, '--site', site, '--port', String(port)];
    const added = new LedgerProcess(site, port, this.directory, [...args, ...this.#latticeArgs(site)], died);
    this.processes.push(added);
    return added;
  }

  async remove(clone: LedgerProcess): Promise<void> {
    this.processes.splice(this.processes.indexOf(clone), 1);
    await clone.kill();
  }

  /** The chains as the nodes of this site have them, for `audit`. @throws if those nodes do not answer */
  async export(site: string): Promise<string> {
    const { exitCode, output } = await this.run(['export', ...this.#latticeArgs(site)]);
    if (exitCode !== 0) throw new Error(`the ledger cannot be exported: ${endOfLog(output)}`);
    return output;
  }

  /** Runs a command of the ledger, such as `['receipt', '-']`. */
  run(
    words: readonly string[],
    input = '',
  ): Promise<{ readonly exitCode: number | null; readonly output: string }> {
    const { program = PROGRAM } = this.#options;
    return new Promise((resolve) => {
      const args = [program, ...words, '--dir', this.directory];
      const child = execFile(
        process.execPath,
        args,
        { maxBuffer: OUTPUT_BYTES_MAX, env: environmentIn(this.directory) },
        (_error, stdout, stderr) => resolve({ exitCode: child.exitCode, output: stdout + stderr }),
      );
      child.stdin?.on('error', () => undefined).end(input);
    });
  }

  /** Idempotent. */
  async close(): Promise<void> {
    await Promise.all(this.processes.map((one) => one.kill()));
    await Promise.all(Array.from(this.#proxies.values(), (proxy) => proxy.close()));
    removeLabDirectory(this.directory);
  }

  async #open(): Promise<void> {
    const { cluster, sites, issued, signal } = this.#options;
    const accounts = Object.entries(issued).map((pair) => pair.join('='));
    const { exitCode, output } = await this.run([
      'init',
      '--sites',
      ...Object.keys(sites),
      '--accounts',
      ...accounts,
    ]);
    signal?.throwIfAborted();
    if (exitCode !== 0) throw new NodeStartError('the ledger', 'init failed', output);
    writeFileSync(path.join(this.directory, 'lattice.token'), cluster.apiToken ?? '', { mode: 0o600 });
    if (cluster.bank) writeFileSync(path.join(this.directory, AUTHORITY_FILE), cluster.bank.authority);
    for (const node of cluster.nodes.filter(({ name }) => Object.values(sites).flat().includes(name))) {
      const proxy = new TcpProxy(() => addressOf(node));
      this.#proxies.set(node.name, proxy);
      await proxy.listen();
    }
    for (const site of Object.keys(sites)) await this.add(site);
    await allOrFirstError(this.processes.map((one) => one.start()));
    await allOrFirstError(this.processes.map((one) => one.untilServing(signal)));
  }

  #latticeArgs(site: string): readonly string[] {
    const { cluster, sites } = this.#options;
    const scheme = cluster.bank ? 'https' : 'http';
    const urls = (sites[site] ?? []).map((node) => `${scheme}://127.0.0.1:${this.#proxies.get(node)?.port}`);
    const token = ['--lattice-token-file', path.join(this.directory, 'lattice.token')];
    return ['--witness', ...urls, ...(cluster.apiToken === null ? [] : token)];
  }
}

export class LedgerProcess {
  readonly site: string;
  readonly url: string;
  /** the bearer token of its API */
  readonly token: string;
  readonly #args: readonly string[];
  readonly #logFile: string;
  readonly #died: LedgerOptions['died'];
  #child: ChildProcess | null = null;

  constructor(
    site: string,
    port: number,
    directory: string,
    args: readonly string[],
    died: LedgerOptions['died'],
  ) {
    this.site = site;
    this.url = `http://127.0.0.1:${port}`;
    this.token = readFileSync(path.join(directory, 'token'), 'utf8').trim();
    this.#args = args;
    this.#logFile = path.join(directory, `${site}-${port}.log`);
    this.#died = died;
  }

  /** null: it does not run */
  get pid(): number | null {
    return this.#child?.pid ?? null;
  }

  /** Resolves when the process exists. */
  async start(): Promise<void> {
    const log = openSync(this.#logFile, 'a');
    // A terminal's Ctrl-C reaches only the lab, and the IPC channel ends the process if the lab dies.
    const env = environmentIn(path.dirname(this.#logFile));
    const child = spawn(process.execPath, this.#args, {
      env,
      detached: true,
      stdio: ['ignore', log, log, 'ipc'],
    });
    closeSync(log);
    this.#child = child.on('exit', (exitCode) => {
      if (this.#child !== child) return;
      this.#child = null;
      this.#died?.({ node: `ledger-${this.site}`, exitCode, said: endOfLog(this.#log()) });
    });
    await once(child, 'spawn');
  }

  /** @throws NodeStartError, or the signal's reason */
  async untilServing(signal?: AbortSignal): Promise<void> {
    const state = async (): Promise<string | null> => {
      if (this.#child === null) return 'it ended';
      return (await this.report())?.status === 'serving' ? 'serving' : null;
    };
    const seen = (await poll(state, { ...START, ...(signal && { signal }) })) ?? 'it does not serve';
    if (seen !== 'serving') throw new NodeStartError(`ledger-${this.site}`, seen, this.#log());
  }

  /** SIGKILL. Idempotent. */
  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = null;
    if (child?.kill('SIGKILL') === true) await once(child, 'exit');
  }

  /** Never throws. @param waitMs how long the site may wait for the outcome before it answers `pending` */
  async pay({ id, from, to, amount }: Transfer, waitMs: number): Promise<Answer> {
    const answer = await this.#ask(
      `/transfers?wait_ms=${waitMs}`,
      waitMs,
      JSON.stringify({ id, from, to, amount }),
    );
    return TransferAnswer.safeParse(answer).data ?? { outcome: 'unknown' };
  }

  /** @returns null if it does not answer, or is still reading the chains */
  async report(): Promise<Report | null> {
    return Report.safeParse(await this.#ask('/accounts', 0)).data ?? null;
  }

  async #ask(target: string, waitMs: number, body?: string): Promise<unknown> {
    const headers = { Authorization: `Bearer ${this.token}`, 'Content-Type': 'application/json' };
    const init = { headers, signal: AbortSignal.timeout(waitMs + ANSWER_LIMIT_MS) };
    return fetch(this.url + target, body === undefined ? init : { ...init, method: 'POST', body })
      .then((response) => response.json())
      .catch(() => null);
  }

  #log(): string {
    return readFileSync(this.#logFile, 'utf8');
  }
}

function environmentIn(directory: string): NodeJS.ProcessEnv {
  const file = path.join(directory, AUTHORITY_FILE);
  return { ...process.env, ...(existsSync(file) && { NODE_EXTRA_CA_CERTS: file }) };
}

function addressOf(node: Pick<LatticeNode, 'url'>): { readonly host: string; readonly port: number } {
  const { hostname: host, port } = new URL(node.url);
  return { host, port: Number(port) };
}
