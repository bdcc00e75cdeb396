/**
 * The command line of the ledger (`npm run ledger -- COMMAND`), a sample payment system that stores its data on our
 * key-value nodes, the "lattice". The commands create a ledger, run a process of one of its sites, send the operator's
 * signed commands (*orders*) to a site, take over a lost site, and audit the ledger offline.
 *
 * Each *site* records its payments in a hash chain of entries, on which a few nodes, its *witnesses*, vote. The
 * *genesis* is the document that defines the sites and the opening balances. Amounts are in centavos (Brazilian cents).
 *
 * This is the main file of the folder. Read ./README.md next, then ./server.ts for the HTTP API, and ./service.ts for
 * how a process connects the logic in ./core/ with the nodes.
 */
import { randomBytes, type KeyObject } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setImmediate as yieldToEventLoop, setTimeout as sleep } from 'node:timers/promises';
import { program, type Command } from 'commander';
import winston from 'winston';
import { z } from 'zod';
import { createProxyFetch } from '../node/system/network/proxy-fetch.ts';
import { createLedgerServer } from './server.ts';
import { formatEntryLine, readArchivedLines } from './archive.ts';
import { auditLedger, type AuditResult } from './audit.ts';
import { parseDeadlineMs, parseDecidingSite, parseEntryHeader, type Entry } from './core/schema.ts';
import { ConfigDirectory, generatePrivateKey } from './config-directory.ts';
import { tryParseJson, LedgerSigner, derivePublicKey, type ProvenDecision } from './signer.ts';
import { checkReceipts, describeCheckedReceipts, type CheckedReceipt } from './lost-payments.ts';
import { fetchIdentity, NodeClients, toWitnessFields, type NodeIdentity } from './node-clients.ts';
import { describeInvalidReceipt, verifyReceiptsInText } from './receipt-files.ts';
import { Service } from './service.ts';
import { SiteClient } from './site-client.ts';
import { planTakeover } from './takeover-plan.ts';
import { Takeover } from './takeover.ts';

/** `usage` is also the exit code for any other error, and for an audit that cannot reach a verdict. */
const EXIT_CODES = { violation: 1, usage: 2, interrupted: 130 } as const;
/** How often `init` tries to reach a node. Docker Compose starts `init` and the nodes together, so `init` must wait. */
const MAX_NODE_ATTEMPTS = 60;
const NODE_RETRY_DELAY_MS = 1_000;
const AUDIT_PROGRESS_INTERVAL_MS = 5_000;
const OPERATOR_DIRECTORY_NAME = 'operator';

// commander derives the fields of the following types from the flags, which are described below.

interface CommonOptions {
  readonly dir: string;
  readonly latticeTokenFile?: string;
}

interface InitOptions extends CommonOptions {
  readonly sites: readonly string[];
  readonly accounts: readonly string[];
  readonly checkpointEvery: string;
}

interface ServeOptions extends CommonOptions {
  readonly site: string;
  readonly host: string;
  readonly port: string;
  readonly nodes: readonly string[];
  readonly archive?: string;
}

interface OrderOptions extends CommonOptions {
  /** The URL of a process of the site. */
  readonly at: string;
  readonly number?: string;
  readonly key?: string;
  readonly witnesses?: readonly string[];
}

interface TakeoverFlags extends Omit<ServeOptions, 'archive'> {
  readonly siteDir: string;
  readonly otherSites: readonly string[];
  readonly archives: readonly string[];
  readonly receipts: readonly string[];
  readonly yes?: true;
  readonly force?: true;
  /** This is false with the flag `--no-serve`. */
  readonly serve: boolean;
}

// The file name `-` stands for standard input. That input is read here, asynchronously, because a synchronous read of a
// pipe can fail with EAGAIN.
const standardInput = process.argv.includes('-') ? await text(process.stdin) : '';

/** All requests share one `fetch`, so that they all pause after a proxy has refused the login. */
let sharedProxyFetch: typeof fetch | undefined;

// Several commands share these flags. Each constant holds a flag and its help text.
const HOST_FLAG = ['--host <address>', 'the address to listen on', '127.0.0.1'] as const;
const PORT_FLAG = ['--port <port>', 'the port to listen on; 0 picks a free port', '8100'] as const;
const RECEIPTS_FLAG = [
  '--receipts <paths...>',
  "the payers' receipts: files with API responses (one, or one on each line), or directories of such files",
] as const;
const TOKEN_FILE_FLAG = [
  '--lattice-token-file <file>',
  'the file that contains the API token for the nodes',
] as const;
const WITNESSES_FLAG = [
  '--witnesses <nodes...>',
  'all nodes that vote on the payments of the site, each as a URL or peer id',
] as const;
const KEY_FLAG = ['--key <public key>', 'the public key that keygen printed'] as const;
const SOURCES_ARGUMENT = [
  '<sources...>',
  "each site's export file (from GET /export), and the sites' archive directories",
] as const;

program
  .name('npm run ledger --')
  .addHelpText(
    'afterAll',
    '\nExit codes:\n  0  success\n  1  the audit found a violation, a receipt is invalid, or `lost` found a payment\n' +
      '  2  wrong usage, an error, or a result that needs a newer export or more archives',
  )
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : EXIT_CODES.usage));

addCommand(
  'init',
  'creates a ledger, with a directory for each site and for the operator; leaves an existing ledger unchanged',
  'the directory in which to create these directories',
)
  .requiredOption(
    '--sites <sites...>',
    'NAME=NODE,NODE,NODE: a site and its witnesses (the nodes that vote on its payments), each as a URL or peer id',
  )
  .option(
    '--accounts <accounts...>',
    'NAME=CENTAVOS: an account and its opening balance, which is divided equally among the sites',
    [],
  )
  .option(
    '--checkpoint-every <operations>',
    'the number of operations between checkpoints; each entry counts as 20 additional operations',
    '20000',
  )
  .option(...TOKEN_FILE_FLAG)
  .action(createLedger);

addCommand('serve', 'runs one process of a site', "the site's directory")
  .requiredOption('--site <name>')
  .requiredOption('--nodes <urls...>', 'the URLs of the nodes that vote on the payments of the site')
  .option(...TOKEN_FILE_FLAG)
  .option('--archive <directory>', 'where to store older entries (default: the directory "archive" in --dir)')
  .option(...HOST_FLAG)
  .option(...PORT_FLAG)
  .action(serve);

addCommand(
  'take-over',
  'takes over a site that is lost for good, and runs its new process; may be repeated after an interruption',
  "the operator's directory",
)
  .requiredOption('--site <name>', 'the lost site')
  .requiredOption('--site-dir <directory>', "a new directory for the site's new key and archive")
  .requiredOption('--nodes <urls...>', "3 to 7 running nodes, which become the site's witnesses")
  .option('--other-sites <urls...>', 'the URL of a running process of each other site', [])
  .option(TOKEN_FILE_FLAG[0], `${TOKEN_FILE_FLAG[1]}; the token must be allowed to write the site's keys`)
  .option('--archives <directories...>', "surviving copies of the site's archive", [])
  .option(...RECEIPTS_FLAG, [])
  .option('--yes', 'declares the site lost, which cannot be undone; without it, the command only checks')
  .option('--force', "continues although the site's witnesses are running, or another takeover has begun")
  .option('--no-serve', 'exits after the takeover; then start the processes with `serve --dir SITE_DIR`')
  .option(...HOST_FLAG)
  .option(...PORT_FLAG)
  .action(takeOverSite);

addCommand('lost', 'lists the settled payments that a takeover has lost')
  .argument('<sources...>', "the site's export file (from GET /export), and its archive directories")
  .requiredOption(...RECEIPTS_FLAG)
  .action(printLostPayments);

addCommand(
  'keygen',
  'creates a private key in --dir, and prints its public key',
  "the site's directory",
).action(generateSiteKey);

addOrderCommand('open-accounts', 'opens empty accounts')
  .argument('<names...>')
  .action((names: string[], options: OrderOptions) =>
    sendOrder(options, () => ({ type: 'open-accounts', names })),
  );

addOrderCommand('issue', "adds new money to this site's share of an account")
  .arguments('<account> <centavos>')
  .action((account: string, amount: string, options: OrderOptions) =>
    sendOrder(options, () => ({ type: 'issue', account, amount: Number(amount) })),
  );

addOrderCommand(
  'add-site',
  'adds a site without money; --at must be a process of the first site in genesis.json',
)
  .argument('<name>')
  .requiredOption(...KEY_FLAG)
  .requiredOption(...WITNESSES_FLAG)
  .option(...TOKEN_FILE_FLAG)
  .action((name: string, options: OrderOptions) =>
    sendOrder(options, (siteConfig) => ({ type: 'add-site', name, ...siteConfig })),
  );

// A node's *incarnation* is an id that changes whenever the node loses data. `configure` leaves out the incarnations on
// purpose. Naming one would accept that node as a new witness, and the site would not notice if it had lost its votes.
addOrderCommand('configure', 'replaces the key or the witnesses of the site')
  .option(...KEY_FLAG)
  .option(...WITNESSES_FLAG)
  .option(...TOKEN_FILE_FLAG)
  .action((options: OrderOptions) =>
    sendOrder(options, ({ public_key, witnesses }) => ({ type: 'configure', public_key, witnesses })),
  );

addOrderCommand(
  'recover',
  'continues a site whose witnesses have lost their votes; for a site that is lost as a whole, use take-over',
)
  .requiredOption('--after <hash>', 'the hash of the last entry to keep, as shown by GET /sites')
  .requiredOption(...KEY_FLAG)
  .requiredOption(...WITNESSES_FLAG)
  .option(...TOKEN_FILE_FLAG)
  .action((options: OrderOptions & { after: string }) =>
    sendOrder(options, (siteConfig) => ({ type: 'recover', ...siteConfig, after: options.after })),
  );

addCommand('receipt', 'checks a receipt')
  .argument('<file>', 'a receipt, or an API response that contains receipts; - reads standard input')
  .action(printReceipts);

addCommand('audit', 'replays and verifies the exported entries of all sites, and prints the balances')
  .argument(...SOURCES_ARGUMENT)
  .option('--receipts <files...>', 'receipts that the exported entries must match', [])
  .action(printAudit);

addCommand(
  'find',
  'audits the ledger, and prints the outcomes of transfers as JSON lines; ' +
    '`none` means that the transfer will never settle, and `unknown` that it may still settle',
)
  .argument(...SOURCES_ARGUMENT)
  .option('--ids <ids...>', 'the ids of the transfers to look up (default: all transfers)')
  .action(printOutcomes);

await program.parseAsync().catch(exitWithError);

/** Adds a command with the flag `--dir`, which every command needs. */
function addCommand(
  name: string,
  description: string,
  directoryHelp = 'the directory that contains genesis.json',
): Command {
  return program.command(name).description(description).requiredOption('--dir <directory>', directoryHelp);
}

function addOrderCommand(name: string, description: string): Command {
  return addCommand(name, `sends an operator's order that ${description}`, "the operator's directory")
    .requiredOption('--at <url>', 'the URL of a process of the site')
    .option(
      '--number <number>',
      'the number of an order to retry because its outcome is unknown (default: the next unused number)',
    );
}

function exitWithError(error: unknown): never {
  if (error instanceof z.ZodError) console.error(z.prettifyError(error));
  else if (error instanceof Error) console.error(error.message);
  else console.error(error);

  process.exit(EXIT_CODES.usage);
}

/** Creates the genesis, the keys and the API token of a new ledger, with a directory for each site and the operator. */
async function createLedger(options: InitOptions): Promise<void> {
  const { dir } = options;
  if (existsSync(join(dir, OPERATOR_DIRECTORY_NAME, 'genesis.json'))) {
    console.log(`${dir} already contains a ledger. Nothing was changed.`);
    return;
  }

  const operator = { name: OPERATOR_DIRECTORY_NAME, privateKey: generatePrivateKey() };
  const sites = await Promise.all(options.sites.map((argument) => prepareSite(argument, options)));
  const signer = new LedgerSigner({
    version: 2,
    operator_key: derivePublicKey(operator.privateKey),
    checkpoint_every: Number(options.checkpointEvery),
    sites: sites.map(({ name, privateKey, witnessFields }) => ({
      name,
      public_key: derivePublicKey(privateKey),
      ...witnessFields,
    })),
    accounts: options.accounts.map((argument) => parseAccount(argument, sites.length)),
  });

  // Every signature covers the hash of the genesis, so signing an empty text signs the genesis.
  const signature = signer.sign('genesis', '', operator.privateKey);
  const genesisJson = JSON.stringify({ ...signer.genesis, signature }, null, 2);
  const token = randomBytes(24).toString('base64url');

  for (const { name, privateKey } of [...sites, operator]) {
    const directory = new ConfigDirectory(join(dir, name));
    directory.writeKey(privateKey);
    directory.write('token', `${token}\n`, 0o600);
    directory.write('genesis.json', `${genesisJson}\n`, 0o644);
  }
  console.log(`${dir}: ledger ${signer.genesisHash}`);
}

/** Parses an argument of the form `NAME=NODE,NODE,NODE`, generates the site's key, and identifies its witnesses. */
async function prepareSite(argument: string, options: CommonOptions) {
  const match = /^([^=]*)=(.+)$/.exec(argument);
  const name = match?.[1];
  const nodeList = match?.[2] ?? '';
  if (name === undefined || name === OPERATOR_DIRECTORY_NAME)
    throw new Error(
      `Invalid --sites value "${argument}". Use NAME=NODE,NODE,NODE, with a NAME other than "operator".`,
    );

  const privateKey = generatePrivateKey();
  const witnessFields = await identifyWitnesses(nodeList.split(','), options, MAX_NODE_ATTEMPTS);
  return { name, privateKey, witnessFields };
}

/** Parses an argument of the form `NAME=CENTAVOS`, and divides the balance evenly among the sites. */
function parseAccount(argument: string, siteCount: number) {
  const match = /^(.*)=(\d+)$/.exec(argument);
  const name = match?.[1];
  if (name === undefined)
    throw new Error(`Invalid --accounts value "${argument}". Use NAME=CENTAVOS, such as ana=100000.`);

  const balance = Number(match?.[2]);
  const baseShare = Math.floor(balance / siteCount);
  const remainder = balance % siteCount;
  // The first sites get one centavo more, until the remainder is used up.
  const shares = Array.from({ length: siteCount }, (_, i) => (i < remainder ? baseShare + 1 : baseShare));
  return { name, shares };
}

async function serve(options: ServeOptions): Promise<void> {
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
async function takeOverSite(flags: TakeoverFlags): Promise<void> {
  const { site, siteDir, archives: survivingArchives } = flags;
  const operatorDirectory = new ConfigDirectory(flags.dir);
  const signer = operatorDirectory.loadSigner();
  const operatorKey = requireOperatorKey(operatorDirectory, signer);
  const token = operatorDirectory.readToken();
  for (const archive of survivingArchives) readdirSync(archive);
  const receiptFiles = listReceiptFiles(flags.receipts);

  // Until the takeover is complete, the log would only report that the site is lost.
  const logger = createLogger();
  logger.silent = true;
  const siteClients = flags.otherSites.map((url) => new SiteClient(getProxyFetch(), { url, token }));
  const dependencies = { signer, siteDirectory: new ConfigDirectory(siteDir), siteClients, logger };
  const options = { site, nodes: getNodeOptions(flags), isForced: flags.force === true };

  const stopExitHandler = exitWhenStopped(EXIT_CODES.interrupted);
  console.log(`Checking whether ${site} can be taken over.`);
  const plan = await planTakeover(dependencies, options);
  if (plan.type === 'needed' && flags.yes !== true)
    throw new Error(
      `The site ${site} can be taken over. The nodes have its entries up to ${plan.state.head.sequence}, and later ` +
        `payments are lost unless an archive has them. Nothing was changed. If ${site} is lost for good, add --yes.`,
    );

  const genesisJson = readFileSync(join(flags.dir, 'genesis.json'), 'utf8');
  const takeover = new Takeover(
    { ...dependencies, operatorKey, reportProgress: console.log },
    { ...options, token, genesisJson, survivingArchives },
  );
  const { service } = takeover;
  await takeover.run(plan).catch((error: Error) => {
    throw new Error(`${error.message}\nThe takeover is not complete. Repeat the command to continue it.`);
  });
  console.log(describeTakeover(service, siteDir));

  if (flags.serve) {
    logger.silent = false;
    await listen(service, token, logger, flags);
    stopExitHandler();
    exitWhenStopped();
  }
  if (receiptFiles.length > 0) await printLostPaymentsOfService(service, siteDir, receiptFiles);
  if (!flags.serve) process.exit(0);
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
    console.log(describeCheckedReceipts(await checkReceipts(signer, chain, receipts)).join('\n'));
  } catch (error) {
    console.error(`The lost payments could not be listed: ${String(error)}. Use the command \`lost\`.`);
  }
}

async function printLostPayments(
  sources: readonly string[],
  options: CommonOptions & { receipts: string[] },
): Promise<void> {
  const signer = new ConfigDirectory(options.dir).loadSigner();
  const { archiveDirectories, siteExports } = readSources(sources, signer);
  if (siteExports.length === 0)
    throw new Error(
      "No export was given. Save the output of GET /export at the site's new process, and pass that file.",
    );

  const receipts = await readValidReceipts(listReceiptFiles(options.receipts), signer);
  // If a site has several exports, the last in this order is the newest.
  const heads = siteExports.map(({ head }) => head).toSorted((a, b) => a.time - b.time);
  const newestHeads = new Map(heads.map((head) => [head.site, head]));
  const checkedReceipts: CheckedReceipt[][] = [];
  for (const [site, head] of newestHeads) {
    const readLines = () => readChainLines(site, archiveDirectories, siteExports);
    checkedReceipts.push([...(await checkReceipts(signer, { head, readLines }, receipts))]);
  }

  const uncheckedCount = receipts.filter(({ site }) => !newestHeads.has(site)).length;
  if (uncheckedCount > 0)
    console.log(`skipped ${uncheckedCount} receipts of sites whose export was not given`);
  console.log(describeCheckedReceipts(checkedReceipts.flat()).join('\n'));

  const statuses = new Set(checkedReceipts.flat().map(({ status }) => status));
  statuses.delete('kept');
  if (statuses.has('unknown')) process.exitCode = EXIT_CODES.usage;
  else if (statuses.size > 0) process.exitCode = EXIT_CODES.violation;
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

function generateSiteKey({ dir }: CommonOptions): void {
  const publicKey = new ConfigDirectory(dir).writeKey();
  console.log(publicKey);
}

/**
 * Signs an order with the operator's key, sends it to a site, and waits until the site has carried it out.
 *
 * @param createOrderFields Returns the order's type and its specific fields. It receives the public key and the
 *   witnesses from the flags or, for a flag that is missing, the site's current value.
 */
async function sendOrder(
  options: OrderOptions,
  createOrderFields: (siteConfig: Record<string, unknown>) => object,
): Promise<void> {
  const directory = new ConfigDirectory(options.dir);
  const signer = directory.loadSigner();
  const operatorKey = requireOperatorKey(directory, signer);
  const client = new SiteClient(getProxyFetch(), { url: options.at, token: directory.readToken() });

  const site = await client.fetchReport();
  if (site === null)
    throw new Error(`No ledger site responds at ${options.at}. Check --at, and that the process is running.`);

  const maxAttempts = 1;
  const witnessFields = options.witnesses
    ? await identifyWitnesses(options.witnesses, options, maxAttempts)
    : { witnesses: site.witnesses };
  const orderNumber = Number(options.number ?? site.orders + 1);
  const orderFields = createOrderFields({ public_key: options.key ?? site.public_key, ...witnessFields });
  const signedOrder = signer.signOrder({ ...orderFields, site: site.name, number: orderNumber }, operatorKey);

  const isDone = await client.sendOrder(signedOrder);
  if (!isDone)
    throw new Error(
      `The site did not confirm the order, but may still carry it out. ` +
        `Repeat the command with --number ${orderNumber}, which cannot apply the order twice.`,
    );
  console.log(`${site.name} has carried out order ${orderNumber}`);
}

/** @throws If a proxy variable is invalid. Commands that send no request never call this, and so ignore the mistake. */
function getProxyFetch(): typeof fetch {
  sharedProxyFetch ??= createProxyFetch(process.env);
  return sharedProxyFetch;
}

function requireOperatorKey(directory: ConfigDirectory, signer: LedgerSigner): KeyObject {
  const operatorKey = directory.findPrivateKey(signer.genesis.operator_key);
  if (operatorKey !== undefined) return operatorKey;

  throw new Error(
    `${directory.path} does not contain the operator's private key. ` +
      'Set --dir to the directory "operator" that `init` created.',
  );
}

function printReceipts(file: string, { dir }: CommonOptions): void {
  const signer = new ConfigDirectory(dir).loadSigner();
  for (const { decision, site, sequence, time } of readReceiptsOrExit(file, signer)) {
    const { id, from, to, amount, outcome } = decision;
    const payment = `${amount} centavos from ${from} to ${to}`;
    const result = outcome === 'settled' ? `paid ${payment}` : `was rejected (${outcome}): ${payment}`;
    console.log(`valid: ${id} ${result}`);
    console.log(`accepted at ${new Date(time).toISOString()}, and final in entry ${sequence} of ${site}`);
  }
  console.log(
    `ledger ${signer.genesisHash}; compare this hash with the hash that the operator has published`,
  );
}

function printAudit(sources: readonly string[], options: CommonOptions & { receipts: string[] }): void {
  const signer = new ConfigDirectory(options.dir).loadSigner();
  const receipts = options.receipts.flatMap((file) => readReceiptsOrExit(file, signer));
  const { result, heads } = runAudit(signer, sources, receipts);
  const verdict = getVerdict(result);

  if (verdict === 'sound') {
    for (const { name, balance } of result.accounts) console.log(`${name} ${balance}`);
  }
  for (const site of result.outdated)
    console.log(
      `${site}'s export may be too old: it lacks money that another site has received from ${site}. ` +
        'Export the site again (GET /export), and repeat the audit.',
    );
  if (result.abandoned > 0) {
    console.log(`a recovery has abandoned ${result.abandoned} archived entries; their payments do not count`);
  }
  if (verdict === 'UNDECIDED') process.exitCode = EXIT_CODES.usage;

  for (const { site, sequence, time } of heads) {
    console.log(`${site} had ${sequence} entries at ${new Date(time).toISOString()}`);
  }
  console.log(
    `ledger ${signer.genesisHash}\n${verdict}: ${result.entries} entries with ${result.settled} settled and ` +
      `${result.rejected} rejected transfers`,
  );
}

function getVerdict({ violations, outdated: outdatedSites }: AuditResult) {
  if (violations.length > 0) return 'NOT SOUND';
  if (outdatedSites.length > 0) return 'UNDECIDED';
  return 'sound';
}

/** Audits the ledger, and prints the outcome of each transfer whose id is given, or of all transfers. */
function printOutcomes(sources: readonly string[], { dir, ids }: CommonOptions & { ids?: string[] }): void {
  const unresolvedIds = new Set(ids);
  const lastEntryTimeBySite = new Map<string, number>();

  const printTransfers = ({ site, operations, sequence, time }: Entry): void => {
    lastEntryTimeBySite.set(site, time);
    const acceptedAt = new Date(time).toISOString();

    for (const operation of operations) {
      if (operation.type !== 'transfer') continue;
      const isRequested = ids === undefined || unresolvedIds.has(operation.id);
      if (!isRequested) continue;

      unresolvedIds.delete(operation.id);
      const { type: _type, ...transfer } = operation;
      // An entry has only one time, so that time fills both fields.
      console.log(JSON.stringify({ ...transfer, sequence, accepted_at: acceptedAt, final_at: acceptedAt }));
    }
  };

  const signer = new ConfigDirectory(dir).loadSigner();
  const { result } = runAudit(signer, sources, [], printTransfers);
  // `runAudit` has already printed any violations.
  if (result.violations.length > 0) return;

  // A transfer's id names its site and its deadline. Once that site's chain has passed the deadline, the transfer can
  // never settle.
  for (const id of unresolvedIds) {
    const lastEntryTime = lastEntryTimeBySite.get(parseDecidingSite(id)) ?? 0;
    const hasDeadlinePassed = lastEntryTime > parseDeadlineMs(id);
    console.log(JSON.stringify({ id, outcome: hasDeadlinePassed ? 'none' : 'unknown' }));
  }
}

/**
 * Audits the ledger. If there are violations, this function prints them and sets the exit code. Returns the audit's
 * result, and the head of each export, which states where the site's chain ends.
 *
 * @param sources The paths of export files and of archive directories.
 * @param onEntry Called with each valid entry.
 */
function runAudit(
  signer: LedgerSigner,
  sources: readonly string[],
  receipts: readonly ProvenDecision[],
  onEntry?: (entry: Entry) => void,
) {
  const { archiveDirectories, siteExports } = readSources(sources, signer);
  const heads = siteExports.map(({ head }) => head);
  const readSiteLines = (site: string) => readChainLines(site, archiveDirectories, siteExports);

  let lastProgressAt = performance.now();
  const result = auditLedger(signer, { heads, readLines: readSiteLines, receipts }, (entry) => {
    onEntry?.(entry);
    if (performance.now() - lastProgressAt < AUDIT_PROGRESS_INTERVAL_MS) return;

    lastProgressAt = performance.now();
    console.error(`auditing entry ${entry.sequence} of ${entry.site}`);
  });

  for (const violation of result.violations) console.log(`violation: ${violation}`);
  if (result.violations.length > 0) process.exitCode = EXIT_CODES.violation;
  return { result, heads };
}

/** Divides the paths into archive directories and export files, and reads the exports. */
function readSources(sources: readonly string[], signer: LedgerSigner) {
  const archiveDirectories = sources.filter(isDirectory);
  const exportFiles = sources.filter((path) => !archiveDirectories.includes(path));
  return { archiveDirectories, siteExports: exportFiles.map((file) => readExport(file, signer)) };
}

/** Yields the stored entries of a site as lines of JSON, first from the archives and then from the exports. */
function* readChainLines(
  site: string,
  archiveDirectories: readonly string[],
  siteExports: readonly ReturnType<typeof readExport>[],
): Generator<string> {
  yield* readArchivedLines(archiveDirectories.filter(existsSync), site);
  for (const { head, entryLines } of siteExports) {
    if (head.site === site) yield* entryLines;
  }
}

/**
 * Reads the output of `GET /export`. Its first line, the head, is the site's signed statement of where its chain ends.
 */
function readExport(file: string, signer: LedgerSigner) {
  const [firstLine = '', ...entryLines] = readFileOrStdin(file).split('\n');
  const head = signer.verifyHead(tryParseJson(firstLine));
  if (head === null)
    throw new Error(
      `${file} is not an export of this ledger: its first line has no valid signature. ` +
        'Pass the unmodified output of GET /export, and check that --dir belongs to the same ledger.',
    );

  return { head, entryLines };
}

/** Reads the receipts in a file. The process exits unless there is at least one receipt, and all receipts are valid. */
function readReceiptsOrExit(file: string, signer: LedgerSigner): readonly ProvenDecision[] {
  const receipts = [...verifyReceiptsInText(readFileOrStdin(file), signer)];
  const validReceipts = receipts.filter((receipt) => receipt !== null);
  if (validReceipts.length > 0 && validReceipts.length === receipts.length) return validReceipts;

  console.log(describeInvalidReceipt(file, signer));
  process.exit(EXIT_CODES.violation);
}

/** Reads the valid receipts in the files. An invalid receipt is reported and sets the exit code, but hides no other. */
async function readValidReceipts(
  files: readonly string[],
  signer: LedgerSigner,
): Promise<readonly ProvenDecision[]> {
  const receipts: ProvenDecision[] = [];
  for (const file of files) {
    let hasInvalidReceipt = false;
    for (const receipt of verifyReceiptsInText(readFileOrStdin(file), signer)) {
      if (receipt === null) hasInvalidReceipt = true;
      else receipts.push(receipt);
      // The process may be serving payments.
      await yieldToEventLoop();
    }

    if (!hasInvalidReceipt) continue;
    console.log(describeInvalidReceipt(file, signer));
    process.exitCode = EXIT_CODES.violation;
  }
  return receipts;
}

/** Replaces each directory among the paths with the files in it and below it. */
function listReceiptFiles(paths: readonly string[]): readonly string[] {
  return paths.flatMap((path) => {
    if (!isDirectory(path)) return [path];

    const items = readdirSync(path, { recursive: true, withFileTypes: true });
    return items.filter((item) => !item.isDirectory()).map((item) => join(item.parentPath, item.name));
  });
}

/** @throws If the path does not exist. The path `-` stands for standard input. */
function isDirectory(path: string): boolean {
  return path !== '-' && statSync(path).isDirectory();
}

/**
 * Returns the fields that name these witnesses in the genesis or in an order.
 *
 * @param nodes A URL or a peer id for each node. The incarnation can be found only for a node that is given by its URL.
 */
async function identifyWitnesses(nodes: readonly string[], options: CommonOptions, maxAttempts: number) {
  const token = readNodeToken(options);
  const identities = await Promise.all(
    nodes.map(async (node): Promise<NodeIdentity> => {
      const isUrl = node.includes('://');
      return isUrl ? fetchIdentityWithRetries(node, token, maxAttempts) : { peerId: node };
    }),
  );
  return toWitnessFields(identities);
}

async function fetchIdentityWithRetries(
  url: string,
  token: string | undefined,
  maxAttempts: number,
): Promise<NodeIdentity> {
  for (let remainingAttempts = maxAttempts; ; remainingAttempts -= 1) {
    try {
      return await fetchIdentity(url, token, getProxyFetch());
    } catch (error) {
      if (remainingAttempts === 1) throw error;

      // Print a message when 55, 45, 35, … attempts remain. The first attempts are silent, because a short wait is
      // normal.
      if (remainingAttempts % 10 === 5) console.error(`waiting for ${(error as Error).message}`);
      await sleep(NODE_RETRY_DELAY_MS);
    }
  }
}

/** Returns the API token of the key-value nodes, or undefined if the user has named no token file. */
function readNodeToken({ latticeTokenFile }: CommonOptions): string | undefined {
  return latticeTokenFile === undefined ? undefined : readFileOrStdin(latticeTokenFile).trim();
}

function readFileOrStdin(file: string): string {
  return file === '-' ? standardInput : readFileSync(file, 'utf8');
}
