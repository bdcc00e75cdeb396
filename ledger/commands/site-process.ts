/**
 * The two commands that run a process of a ledger site: `serve`, and `take-over`, which first takes over a site that is
 * lost for good. ../main.ts defines their flags.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import winston from 'winston';
import { formatEntryLine } from '../archive.ts';
import { ConfigDirectory } from '../config-directory.ts';
import { parseEntryHeader } from '../core/schema.ts';
import { checkReceipts, describeCheckedReceipts } from '../lost-payments.ts';
import { NodeClients } from '../node-clients.ts';
import { createLedgerServer } from '../server.ts';
import { Service } from '../service.ts';
import { SiteClient } from '../site-client.ts';
import { planTakeover, type TakeoverOptions, type TakeoverPlan } from '../takeover-plan.ts';
import { Takeover } from '../takeover.ts';
import { listReceiptFiles, readChainLines, readValidReceipts } from './input-files.ts';
import {
  EXIT_CODES,
  getProxyFetch,
  readNodeToken,
  requireOperatorKey,
  type CommonOptions,
} from './shared.ts';

interface ServeOptions extends CommonOptions {
  readonly site: string;
  readonly host: string;
  readonly port: string;
  readonly nodes: readonly string[];
  readonly archive?: string;
}

interface TakeoverFlags extends Omit<ServeOptions, 'archive'> {
  readonly siteDir: string;
  readonly otherSites: readonly string[];
  readonly archives: readonly string[];
  readonly receipts: readonly string[];
  readonly yes?: true;
  readonly ignore?: TakeoverOptions['ignoredPreconditions'];
  /** This is false with the flag `--no-serve`. */
  readonly serve: boolean;
}

export async function serve(options: ServeOptions): Promise<void> {
  exitWhenStopped();
  const directory = new ConfigDirectory(options.dir);
  const { site, archive: archiveDirectory = directory.archivePath } = options;
  const logger = createLogger();
  const nodes = new NodeClients(getNodeOptions(options));
  const signer = directory.loadSigner();
  const service = new Service({ signer, nodes, directory, logger }, { site, archiveDirectory });

  await listen(service, directory.readToken(), logger, options);
  await service.run();
}

/** Checks the preconditions, takes the site over, lists the lost payments, and goes on as a process of the site. */
export async function takeOverSite(flags: TakeoverFlags): Promise<void> {
  const { site, siteDir, archives: survivingArchives } = flags;
  const operatorDirectory = new ConfigDirectory(flags.dir);
  const signer = operatorDirectory.loadSigner();
  const operatorKey = requireOperatorKey(operatorDirectory, signer);
  const token = operatorDirectory.readToken();
  const receiptFiles = listReceiptFiles(flags.receipts);
  if (flags.serve && flags.yes) await checkPortIsFree(flags);

  // Until the takeover is complete, the log would only report that the site is lost.
  const logger = createLogger();
  logger.silent = true;
  const siteClients = flags.otherSites.map((url) => new SiteClient(getProxyFetch(), { url, token }));
  const dependencies = { signer, siteDirectory: new ConfigDirectory(siteDir), siteClients, logger };
  const options = {
    site,
    nodes: getNodeOptions(flags),
    survivingArchives,
    ignoredPreconditions: flags.ignore ?? [],
  };

  const stopExitHandler = exitWhenStopped(EXIT_CODES.interrupted);
  console.log(`Checking whether ${site} can be taken over.`);
  const plan = await planTakeover(dependencies, options);
  if (flags.yes !== true) {
    console.log(describePlan(site, plan));
    return;
  }

  const genesisJson = readFileSync(join(flags.dir, 'genesis.json'), 'utf8');
  const takeover = new Takeover(
    { ...dependencies, operatorKey, reportProgress: console.log },
    { ...options, token, genesisJson },
  );
  const { service } = takeover;
  await takeover.run(plan);
  console.log(describeTakeover(service, siteDir));

  if (flags.serve) {
    logger.silent = false;
    await listen(service, token, logger, flags);
    stopExitHandler();
    exitWhenStopped();
  }
  if (receiptFiles.length > 0) await printLostPaymentsOfService(service, siteDir, receiptFiles);
  // The process's periodic tasks never end. It exits once its output is written, which may take a while on a pipe.
  if (!flags.serve) process.stdout.write('', () => process.exit(0));
}

function describePlan(site: string, plan: TakeoverPlan): string {
  if (plan.type === 'recovered')
    return `This directory has already taken over ${site}. To run its process, add --yes.`;
  return (
    `The site ${site} can be taken over. The nodes and archives have its entries up to ${plan.newestSequence}, ` +
    `and later payments would be lost. Nothing was changed. If ${site} is lost for good, add --yes.`
  );
}

/** @throws If the process could not listen after the takeover. */
async function checkPortIsFree({ host, port }: Pick<ServeOptions, 'host' | 'port'>): Promise<void> {
  const server = createServer().listen(Number(port), host);
  await once(server, 'listening').catch((error: Error) => {
    throw new Error(`The new process cannot listen: ${error.message}. Choose another --port.`);
  });
  await once(server.close(), 'close');
}

function describeTakeover({ site }: Service, siteDirectory: string): string {
  const order = site.book?.state.authority?.order;
  const lastKeptHash = order?.type === 'recover' ? order.after : null;
  const recoveryEntry = site.book?.entries.find(
    ({ sealed }) => parseEntryHeader(sealed).previous === lastKeptHash,
  );
  const position =
    recoveryEntry === undefined ? '' : `, and continues after entry ${recoveryEntry.sequence - 1}`;
  return (
    `The site ${site.name} is taken over${position}. Back up the key in ${siteDirectory}, and start further ` +
    'processes from that directory with `serve`.'
  );
}

/** A failure is only reported, because it must not end a process that has just begun to serve payments. */
async function printLostPaymentsOfService(
  service: Service,
  siteDirectory: string,
  receiptFiles: readonly string[],
): Promise<void> {
  const { signer, site } = service;
  try {
    const receipts = await readValidReceipts(receiptFiles, signer);
    if (site.book === undefined) return;

    const head = { site: site.name, ...site.book.state.head, time: Date.now() };
    const entryLines = site.book.entries.map(formatEntryLine);
    const archives = [new ConfigDirectory(siteDirectory).archivePath];
    const chain = { head, readLines: () => readChainLines(site.name, archives, [{ head, entryLines }]) };
    console.log(describeCheckedReceipts((await checkReceipts(signer, chain, receipts)) ?? []).join('\n'));
  } catch (error) {
    console.error(`The lost payments could not be listed: ${String(error)}. Use the command \`lost\`.`);
  }
}

/**
 * Makes a long-running command exit at a signal, or when its parent process has died.
 *
 * @returns A function that removes the handlers.
 */
function exitWhenStopped(exitCode = 0): () => void {
  const exit = (): never => process.exit(exitCode);
  // If the parent process has an IPC channel to this process, `disconnect` reports that the parent has died.
  const events = ['SIGINT', 'SIGTERM', 'disconnect'];
  for (const event of events) process.on(event, exit);

  // The parent may have died before the listener was added. `process.send` exists only if there was an IPC channel.
  const hasParentDied = process.send !== undefined && !process.connected;
  if (hasParentDied) exit();

  return () => {
    for (const event of events) process.off(event, exit);
  };
}

function createLogger(): winston.Logger {
  const { format } = winston;
  return winston.createLogger({
    format: format.combine(format.timestamp(), format.json()),
    transports: new winston.transports.Console(),
  });
}

function getNodeOptions(options: Pick<ServeOptions, 'dir' | 'nodes' | 'latticeTokenFile'>) {
  return { urls: options.nodes, token: readNodeToken(options), fetch: getProxyFetch() };
}

/** Starts the HTTP API of a process. */
async function listen(
  service: Service,
  token: string,
  logger: winston.Logger,
  { host, port }: Pick<ServeOptions, 'host' | 'port'>,
): Promise<void> {
  const server = createLedgerServer(service, token, (error) => {
    logger.error('a request failed', { error: String(error) });
  });
  server.listen(Number(port), host);
  await once(server, 'listening');

  const address = server.address() as AddressInfo;
  logger.info('listening', {
    site: service.site.name,
    ledger: service.signer.genesisHash,
    port: address.port,
  });
}
