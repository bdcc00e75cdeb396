/**
 * Runs a whole ledger inside a test: the real processes, HTTP API and takeover, on the nodes of ./memory-lattice.ts and
 * the clock of ./virtual-time.ts. Keys and archives are real files.
 *
 * Each original site starts with 1,000 centavos of the account `ana`. The accounts `bia` and `caio` are empty.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { request as createHttpRequest, type IncomingMessage, type Server } from 'node:http';
import { join } from 'node:path';
import { duplexPair } from 'node:stream';
import { text as readText } from 'node:stream/consumers';
import winston from 'winston';
import { formatEntryLine } from '../../archive.ts';
import { auditLedger, type AuditResult } from '../../audit.ts';
import { readChainLines } from '../../commands/input-files.ts';
import { ConfigDirectory, generatePrivateKey } from '../../config-directory.ts';
import type { Book } from '../../core/book.ts';
import type { SiteStatus } from '../../core/site.ts';
import type { Transfer } from '../../core/schema.ts';
import type { SiteState } from '../../core/state.ts';
import { NodeClients } from '../../node-clients.ts';
import { createLedgerServer } from '../../server.ts';
import { Service } from '../../service.ts';
import { derivePublicKey, LedgerSigner, type Receipt } from '../../signer.ts';
import { SiteClient } from '../../site-client.ts';
import { planTakeover, type TakeoverOptions } from '../../takeover-plan.ts';
import { Takeover } from '../../takeover.ts';
import { MemoryLattice } from './memory-lattice.ts';
import { sleep } from './virtual-time.ts';

/** A write of one key that a process is about to send to a node. */
export interface Write {
  readonly node: string;
  readonly key: string;
  /** Whether the write is a witness's vote for an entry. */
  readonly isVote: boolean;
}

/** The result of a transfer or of a batch, or an error with its `title`. */
export interface ApiResponse extends Partial<Transfer> {
  readonly outcome?: string;
  readonly title?: string;
  readonly site_only?: boolean;
  readonly receipt?: Receipt;
  readonly transfers?: readonly ApiResponse[];
}

interface ProcessOptions {
  readonly site: string;
  /** The name of the directory with the process's keys and archive. The default is the name of the site. */
  readonly directory?: string;
  /** The process runs beside the first of these nodes. */
  readonly nodes: readonly string[];
  /** The write waits for this function, which may also change the network or kill the process. */
  readonly beforeWrite?: (write: Write, process: LedgerProcess) => unknown;
}

export interface TakeoverCommand extends ProcessOptions {
  readonly directory: string;
  readonly otherSites: readonly LedgerProcess[];
  readonly archives?: readonly string[];
  readonly ignore?: TakeoverOptions['ignoredPreconditions'];
}

const TOKEN = 'the-token-of-the-test';
/** A checkpoint follows after a number of operations. An entry counts as at least this many. */
const OPERATIONS_PER_ENTRY = 20;
const REQUEST_DURATION_MS = 5;
const NEVER = new Promise<never>(() => {});
const logger = winston.createLogger({ silent: true });

export class MemoryLedger {
  readonly lattice: MemoryLattice;
  readonly signer: LedgerSigner;
  readonly #path: string;
  readonly #operatorKey = generatePrivateKey();

  /** @param path An empty directory. */
  constructor(
    path: string,
    nodes: readonly string[],
    witnessesBySite: Record<string, readonly string[]>,
    entriesPerCheckpoint = 3,
  ) {
    this.#path = path;
    this.lattice = new MemoryLattice(nodes);

    const sites = Object.entries(witnessesBySite).map(([name, witnesses]) => ({
      name,
      public_key: this.getDirectory(name).writeKey(),
      witnesses: [...witnesses],
    }));
    const openingShares = Object.entries({ ana: 1_000, bia: 0, caio: 0 });
    this.signer = new LedgerSigner({
      version: 2,
      operator_key: derivePublicKey(this.#operatorKey),
      checkpoint_every: entriesPerCheckpoint * OPERATIONS_PER_ENTRY,
      sites,
      accounts: openingShares.map(([name, share]) => ({ name, shares: sites.map(() => share) })),
    });
  }

  getDirectory(name: string): ConfigDirectory {
    return new ConfigDirectory(join(this.#path, name));
  }

  /** Starts a process, as the command `serve` does. */
  serve(options: ProcessOptions): LedgerProcess {
    const { site } = options;
    const process = new LedgerProcess(this.lattice, options);
    const directory = this.getDirectory(options.directory ?? site);
    const nodes = new NodeClients(process.nodeOptions);
    const service = new Service(
      { signer: this.signer, nodes, directory, logger },
      { site, archiveDirectory: directory.archivePath },
    );

    process.attach(service);
    void service.run();
    return process;
  }

  /**
   * Does what the command `take-over --yes` does.
   *
   * @returns The new process, once it is serving or has been killed.
   * @throws The command's error.
   */
  async takeOver(command: TakeoverCommand): Promise<LedgerProcess> {
    const process = new LedgerProcess(this.lattice, command);
    const dependencies = {
      signer: this.signer,
      siteDirectory: this.getDirectory(command.directory),
      siteClients: command.otherSites.map(({ client }) => client),
      logger,
    };
    const options = {
      site: command.site,
      nodes: process.nodeOptions,
      survivingArchives: command.archives ?? [],
      ignoredPreconditions: command.ignore ?? [],
    };

    const takeover = new Takeover(
      { ...dependencies, operatorKey: this.#operatorKey, reportProgress: () => {} },
      { ...options, token: TOKEN, genesisJson: JSON.stringify(this.signer.genesis) },
    );
    process.attach(takeover.service);

    const runCommand = async () => takeover.run(await planTakeover(dependencies, options));
    await Promise.race([runCommand(), process.killed]).catch((error: unknown) => {
      process.kill();
      throw error;
    });
    return process;
  }

  /** Has the process carry out an order of the operator. The fields `site` and `number` are filled in. */
  async order(process: LedgerProcess, fields: object): Promise<void> {
    const { site, orders } = process.getState();
    const order = this.signer.signOrder({ site, number: orders + 1, ...fields }, this.#operatorKey);
    assert(await process.client.sendOrder(order), 'the site carries out the order');
  }

  /** Audits the exports of these processes, together with the archives in the named directories. */
  audit(processes: readonly LedgerProcess[], directories: readonly string[]): AuditResult {
    const archives = directories.map((name) => this.getDirectory(name).archivePath);
    const siteExports = processes.map((process) => {
      const { state, entries } = process.getBook();
      const head = { site: state.site, ...state.head, time: Date.now() };
      return { head, entryLines: entries.map(formatEntryLine) };
    });

    const heads = siteExports.map(({ head }) => head);
    const readLines = (site: string) => readChainLines(site, archives, siteExports);
    return auditLedger(this.signer, { heads, readLines, receipts: [] });
  }
}

/** One process of a site, with its connections to the nodes and to its clients. */
export class LedgerProcess {
  readonly options: ProcessOptions;
  readonly client: SiteClient;
  readonly nodeOptions: TakeoverOptions['nodes'];
  readonly #death = new AbortController();
  readonly killed = once(this.#death.signal, 'abort');
  readonly #lattice: MemoryLattice;
  #running: { readonly service: Service; readonly server: Server } | null = null;

  constructor(lattice: MemoryLattice, options: ProcessOptions) {
    this.#lattice = lattice;
    this.options = options;
    this.client = new SiteClient((url, init) => this.#sendToServer(new URL(url as string), init), {
      url: `http://${options.site}`,
      token: TOKEN,
    });
    this.nodeOptions = {
      urls: options.nodes.map((node) => `http://${node}`),
      token: undefined,
      fetch: (url, init) => this.#sendToNode(new URL(url as string), init),
    };
  }

  get service(): Service {
    assert(this.#running !== null, 'the process has started');
    return this.#running.service;
  }

  get status(): SiteStatus['status'] {
    return this.service.status.status;
  }

  attach(service: Service): void {
    this.#running = { service, server: createLedgerServer(service, TOKEN, console.error) };
  }

  /** No further request of this process reaches a node. */
  kill(): void {
    this.#death.abort();
  }

  /** Returns this process's view of a site, by default of its own site. */
  getBook(site = this.options.site): Book {
    const book = this.service.site.books.get(site);
    assert(book !== undefined, `the process knows the site ${site}`);
    return book;
  }

  getState(site?: string): SiteState {
    return this.getBook(site).state;
  }

  /** Returns the outcome of a transfer, or the title of the API's error. */
  async pay(amount: number, { from = 'ana', to = 'bia', deadlineSeconds = 10 } = {}): Promise<string> {
    const deadline = Math.ceil(Date.now() / 1_000) + deadlineSeconds;
    const id = `${this.options.site}.${deadline}.${crypto.randomUUID()}`;
    return this.sendTransfer({ id, from, to, amount });
  }

  /** Works like `pay`, but with an id that the caller has chosen. */
  async sendTransfer(transfer: Transfer): Promise<string> {
    const body = await this.request('/transfers?wait_ms=15000', transfer);
    return body.outcome ?? body.title ?? '';
  }

  /** Sends a POST request to the process's API if there is a body, and otherwise a GET request. */
  async request(path: string, body?: object): Promise<ApiResponse> {
    const response = await this.#sendToServer(new URL(path, this.client.url), {
      headers: { Authorization: `Bearer ${TOKEN}`, 'Content-Type': 'application/json' },
      ...(body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) }),
    });
    return (await response.json()) as ApiResponse;
  }

  async #sendToNode(url: URL, init: RequestInit = {}): Promise<Response> {
    await sleep(REQUEST_DURATION_MS);

    const body = JSON.parse((init.body ?? '{}') as string) as { key?: string; value?: unknown };
    if (body.key !== undefined && !this.#death.signal.aborted) {
      const isVote = body.key.includes('/register/') && 'entry' in Object(body.value);
      await this.options.beforeWrite?.({ node: url.hostname, key: body.key, isVote }, this);
    }

    if (this.#death.signal.aborted) return NEVER;
    return this.#lattice.handleRequest(this.options.nodes[0] ?? '', url, init);
  }

  /** The connection is a pair of streams, because the virtual clock would not wait for a real socket. */
  async #sendToServer(url: URL, { method, headers, body }: RequestInit = {}): Promise<Response> {
    const [clientSocket, serverSocket] = duplexPair();
    this.#running?.server.emit('connection', serverSocket);

    const request = createHttpRequest(url, {
      method,
      headers: headers as Record<string, string>,
      createConnection: () => clientSocket,
    });
    const [response] = (await once(request.end(body), 'response')) as [IncomingMessage];
    return new Response(await readText(response), { status: response.statusCode ?? 0 });
  }
}
