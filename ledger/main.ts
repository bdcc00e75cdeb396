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
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Option, program, type Command } from 'commander';
import { z } from 'zod';
import { printAudit, printLostPayments, printOutcomes, printReceipts } from './commands/offline-checks.ts';
import {
  EXIT_CODES,
  getProxyFetch,
  readNodeToken,
  requireOperatorKey,
  type CommonOptions,
} from './commands/shared.ts';
import { serve, takeOverSite } from './commands/site-process.ts';
import { ConfigDirectory, generatePrivateKey } from './config-directory.ts';
import { fetchIdentity, toWitnessFields, type NodeIdentity } from './node-clients.ts';
import { LedgerSigner, derivePublicKey } from './signer.ts';
import { SiteClient } from './site-client.ts';
import { IGNORABLE_PRECONDITIONS } from './takeover-plan.ts';

/** How often `init` tries to reach a node. Docker Compose starts `init` and the nodes together, so `init` must wait. */
const MAX_NODE_ATTEMPTS = 60;
const NODE_RETRY_DELAY_MS = 1_000;
const OPERATOR_DIRECTORY_NAME = 'operator';

// commander derives the fields of the following types from the flags, which are described below.

interface InitOptions extends CommonOptions {
  readonly sites: readonly string[];
  readonly accounts: readonly string[];
  readonly checkpointEvery: string;
}

interface OrderOptions extends CommonOptions {
  /** The URL of a process of the site. */
  readonly at: string;
  readonly number?: string;
  readonly key?: string;
  readonly witnesses?: readonly string[];
}

/** The fields from which a command builds its order. */
interface SiteConfig {
  readonly public_key: string;
  readonly witnesses: readonly string[];
  /** The site's current epoch, or undefined if the site has never been recovered. */
  readonly epoch: number | undefined;
}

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
  .addOption(
    new Option(
      '--ignore <preconditions...>',
      'continues despite these; use it only as a refusal advises',
    ).choices(IGNORABLE_PRECONDITIONS),
  )
  .option('--no-serve', 'exits after the takeover; then start the processes with `serve --dir SITE_DIR`')
  .option(...HOST_FLAG)
  .option(...PORT_FLAG)
  .action(takeOverSite);

addCommand('lost', 'lists the settled payments that a takeover has lost')
  .argument(
    '<sources...>',
    "the export file (from GET /export) and the archive directory of the site's new process",
  )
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
    sendOrder(options, ({ epoch: _epoch, ...siteConfig }) => ({ type: 'add-site', name, ...siteConfig })),
  );

// A node's *incarnation* is an id that changes whenever the node loses data. `configure` leaves out the incarnations on
// purpose. Naming one would accept that node as a new witness, and the site would not notice if it had lost its votes.
addOrderCommand('configure', 'replaces the key or the witnesses of the site')
  .option(...KEY_FLAG)
  .option(...WITNESSES_FLAG)
  .option(...TOKEN_FILE_FLAG)
  .action((options: OrderOptions) =>
    sendOrder(options, ({ public_key, witnesses, epoch }) => ({
      type: 'configure',
      public_key,
      witnesses,
      epoch,
    })),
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
    sendOrder(options, ({ epoch, ...siteConfig }) => {
      const nextEpoch = epoch === undefined ? undefined : epoch + 1;
      return { type: 'recover', ...siteConfig, after: options.after, epoch: nextEpoch };
    }),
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
  createOrderFields: (siteConfig: SiteConfig) => object,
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
  const epoch = site.epoch === 0 ? undefined : site.epoch;
  const orderFields = createOrderFields({
    public_key: options.key ?? site.public_key,
    ...witnessFields,
    epoch,
  });
  const signedOrder = signer.signOrder({ ...orderFields, site: site.name, number: orderNumber }, operatorKey);

  const isDone = await client.sendOrder(signedOrder);
  if (!isDone)
    throw new Error(
      `The site did not confirm the order, but may still carry it out. ` +
        `Repeat the command with --number ${orderNumber}, which cannot apply the order twice.`,
    );
  console.log(`${site.name} has carried out order ${orderNumber}`);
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
