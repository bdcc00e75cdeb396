/** `npm run ledger -- COMMAND`: creates a ledger, runs a process of a site, gives orders, and audits offline. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync, statSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { program } from 'commander';
import winston from 'winston';
import { z } from 'zod';
import { ledgerServer } from './app.ts';
import { archivedLines } from './archive.ts';
import { audit, type Audit } from './audit.ts';
import { deadlineOf, homeOf, type Entry } from './core/schema.ts';
import { Directory, newKey } from './directory.ts';
import { jsonIn, Keys, publicKeyOf, type Proven } from './keys.ts';
import { fetchIdentity, Nodes, type NodeIdentity } from './nodes.ts';
import { Service } from './service.ts';

const EXIT = { violation: 1, usage: 2 } as const;
/** Under compose, the nodes start together with `init`. */
const NODE_WAIT = { tries: 60, everyMs: 1_000 };
const OPERATOR = 'operator';

interface Options {
  readonly dir: string;
  readonly latticeTokenFile?: string;
}

interface OrderOptions extends Options {
  readonly at: string;
  readonly number?: string;
  readonly key?: string;
  readonly witnesses?: readonly string[];
}

/** The part of `GET /sites` that an order needs. */
const Sites = z.object({
  site: z.string(),
  sites: z.array(
    z.looseObject({
      name: z.string(),
      sequence: z.int(),
      hash: z.string(),
      orders: z.int(),
      public_key: z.string(),
    }),
  ),
});

// A synchronous read of a pipe can fail with EAGAIN.
const standardInput = process.argv.includes('-') ? await text(process.stdin) : '';

program
  .name('npm run ledger --')
  .addHelpText(
    'afterAll',
    '\nExit: 0 done or valid, 1 a violation or an invalid receipt, 2 wrong usage, an error, or undecided.',
  )
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : EXIT.usage));
const command = (name: string, description: string, dir = 'holds genesis.json') =>
  program.command(name).description(description).requiredOption('--dir <directory>', dir);
const TOKEN_FILE = ['--lattice-token-file <file>', 'the API token of the nodes'] as const;
const WITNESSES = ['--witnesses <nodes...>', 'all of them, each by its URL or peer id'] as const;
const KEY = ['--key <public key>', 'from keygen'] as const;
const SOURCES = ['<sources...>', "each site's export, and the directories of their archives"] as const;
const orderCommand = (name: string, description: string) =>
  command(name, `order: ${description}`, "the operator's directory")
    .requiredOption('--at <url>', 'a process of the site')
    .option('--number <number>', 'repeats an order whose outcome is unknown; default: the next number');

command(
  'init',
  'writes a directory for each site and the operator; keeps a ledger that exists',
  'their parent',
)
  .requiredOption('--sites <sites...>', 'NAME=NODE,NODE,NODE: the witnesses, each by its URL or peer id')
  .option('--accounts <accounts...>', 'NAME=CENTAVOS; the sites get equal shares', [])
  .option('--checkpoint-every <operations>', 'an entry counts as 20 more', '20000')
  .option(...TOKEN_FILE)
  .action(init);
command('serve', 'runs one process of a site', "the site's directory")
  .requiredOption('--site <name>')
  .requiredOption('--nodes <urls...>', 'where its witnesses answer')
  .option(...TOKEN_FILE)
  .option('--archive <directory>', 'for older entries; default: archive in --dir')
  .option('--host <address>', 'where to listen', '127.0.0.1')
  .option('--port <port>', '0: any free port', '8100')
  .action(serve);
command('keygen', 'adds a private key, and prints its public key', "the site's directory").action(
  ({ dir }: Options) => console.log(new Directory(dir).writeKey()),
);
orderCommand('open-accounts', 'opens empty accounts')
  .argument('<names...>')
  .action((names: string[], options: OrderOptions) =>
    order(options, () => ({ type: 'open-accounts', names })),
  );
orderCommand('issue', "adds new money to this site's share of an account")
  .arguments('<account> <centavos>')
  .action((account: string, amount: string, options: OrderOptions) =>
    order(options, () => ({ type: 'issue', account, amount: Number(amount) })),
  );
orderCommand('add-site', 'adds a site without money; --at must be the first site')
  .argument('<name>')
  .requiredOption(...KEY)
  .requiredOption(...WITNESSES)
  .option(...TOKEN_FILE)
  .action((name: string, options: OrderOptions) =>
    order(options, (config) => ({ type: 'add-site', name, ...config })),
  );
orderCommand('configure', 'replaces the key or the witnesses of the site')
  .option(...KEY)
  .option(...WITNESSES)
  .option(...TOKEN_FILE)
  // The registers stay in use, so this order must not declare a lost one to be new.
  .action((options: OrderOptions) =>
    order(options, ({ public_key, witnesses }) => ({ type: 'configure', public_key, witnesses })),
  );
orderCommand('recover', 'continues a lost site on new witnesses; its old processes must be off for good')
  .requiredOption('--after <hash>', 'of the last entry that stays, from GET /sites')
  .requiredOption(...KEY)
  .requiredOption(...WITNESSES)
  .option(...TOKEN_FILE)
  .action((options: OrderOptions & { after: string }) =>
    order(options, (config) => ({ type: 'recover', ...config, after: options.after })),
  );
command('receipt', 'checks a receipt')
  .argument('<file>', 'a receipt, or an answer with receipts; - for standard input')
  .action(printReceipt);
command('audit', 'replays all chains up to their signed heads, and prints the balances')
  .argument(...SOURCES)
  .option('--receipts <files...>', 'the chains must agree with them', [])
  .action(printAudit);
command(
  'find',
  'audits, and prints outcomes as JSON lines; `none`: it never settles; `unknown`: it still may',
)
  .argument(...SOURCES)
  .option('--ids <ids...>', 'default: all')
  .action(printOutcomes);

await program.parseAsync().catch((error: unknown) => {
  console.error(
    error instanceof z.ZodError ? z.prettifyError(error) : error instanceof Error ? error.message : error,
  );
  process.exit(EXIT.usage);
});

async function init(
  options: Options & { sites: string[]; accounts: string[]; checkpointEvery: string },
): Promise<void> {
  const { dir, sites, accounts } = options;
  if (existsSync(join(dir, OPERATOR, 'genesis.json')))
    return console.log(`${dir} has a ledger already; nothing was changed`);
  const operator = { name: OPERATOR, key: newKey() };
  const parties = await Promise.all(
    sites.map(async (given) => {
      const [, name, nodes = ''] = /^([^=]*)=(.+)$/.exec(given) ?? [];
      if (name === undefined || name === OPERATOR) throw new Error(`${given} must be NAME=NODE,NODE,NODE`);
      return { name, key: newKey(), naming: await nameWitnesses(nodes.split(','), options, NODE_WAIT.tries) };
    }),
  );
  const keys = new Keys({
    version: 2,
    operator_key: publicKeyOf(operator.key),
    checkpoint_every: Number(options.checkpointEvery),
    sites: parties.map(({ name, key, naming }) => ({ name, public_key: publicKeyOf(key), ...naming })),
    accounts: accounts.map((given) => {
      const [, name, centavos] = /^(.*)=(\d+)$/.exec(given) ?? [];
      if (name === undefined) throw new Error(`${given} must be NAME=CENTAVOS`);
      const [each, rest] = [Math.floor(Number(centavos) / sites.length), Number(centavos) % sites.length];
      return { name, shares: sites.map((_, i) => each + (i < rest ? 1 : 0)) };
    }),
  });
  const genesis = JSON.stringify(
    { ...keys.genesis, signature: keys.sign('genesis', '', operator.key) },
    null,
    2,
  );
  const token = randomBytes(24).toString('base64url');
  for (const { name, key } of [...parties, operator]) {
    const directory = new Directory(join(dir, name));
    directory.writeKey(key);
    directory.write('token', `${token}\n`, 0o600);
    directory.write('genesis.json', `${genesis}\n`, 0o644);
  }
  console.log(`${dir}: ledger ${keys.genesisHash}`);
}

async function serve(
  options: Options & Record<'site' | 'host' | 'port', string> & { nodes: string[]; archive?: string },
) {
  // A parent with an IPC channel, such as the lab, takes this process with it when it dies.
  for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(0));
  if (process.send !== undefined && !process.connected) return;
  const { dir, site, host, port, archive = join(dir, 'archive') } = options;
  const directory = new Directory(dir);
  const { combine, json, timestamp } = winston.format;
  const logger = winston.createLogger({
    format: combine(timestamp(), json()),
    transports: new winston.transports.Console(),
  });
  const nodes = new Nodes({ urls: options.nodes, token: latticeTokenOf(options) });
  const service = new Service({ keys: directory.readKeys(), nodes, directory, logger }, { site, archive });
  const failed = (error: unknown): unknown => logger.error('a request failed', { error: String(error) });
  const server = ledgerServer(service, directory.readToken(), failed).listen(Number(port), host);
  await once(server, 'listening');
  logger.info('listening', {
    site,
    ledger: service.keys.genesisHash,
    port: (server.address() as AddressInfo).port,
  });
  await service.run();
}

/** @param actionOf gets the key and the witnesses: those of the options, else those that the site has */
async function order(
  options: OrderOptions,
  actionOf: (config: Record<string, unknown>) => object,
): Promise<void> {
  const directory = new Directory(options.dir);
  const keys = directory.readKeys();
  const operatorKey = directory.privateKeyOf(keys.genesis.operator_key);
  if (operatorKey === undefined) throw new Error(`${options.dir} lacks the operator's key`);
  const headers = { Authorization: `Bearer ${directory.readToken()}`, 'Content-Type': 'application/json' };
  const ask = async (path: string, body?: object): Promise<Record<string, unknown>> => {
    const init = {
      headers,
      signal: AbortSignal.timeout(40_000),
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    };
    const response = await fetch(new URL(path, options.at), init).catch(() => null);
    const answer = Object(await response?.json().catch(() => null)) as Record<string, unknown>;
    if (response !== null && response.status >= 400 && response.status < 500)
      throw new Error(String(answer['detail']));
    return answer;
  };
  const { site, sites = [] } = Sites.safeParse(await ask('/sites')).data ?? {};
  const own = sites.find(({ name }) => name === site);
  if (own === undefined) throw new Error(`no site of a ledger answers at ${options.at}`);
  const naming = options.witnesses
    ? await nameWitnesses(options.witnesses, options, 1)
    : { witnesses: own['witnesses'] };
  const number = Number(options.number ?? own.orders + 1);
  const action = actionOf({ public_key: options.key ?? own.public_key, ...naming });
  const { outcome } = await ask(
    '/orders?wait_ms=30000',
    keys.signOrder({ ...action, site, number }, operatorKey),
  );
  if (outcome !== 'done')
    throw new Error(`The outcome is unknown. Repeat the command with --number ${number}.`);
  console.log(`${site} has carried out order ${number}`);
}

function printReceipt(file: string, { dir }: Options): void {
  const keys = new Directory(dir).readKeys();
  for (const { decision, site, sequence, time } of receiptsIn(file, keys)) {
    const { id, from, to, amount, outcome } = decision;
    const what = `${amount} centavos from ${from} to ${to}`;
    console.log(
      `valid: ${id} ${outcome === 'settled' ? `paid ${what}` : `was rejected (${outcome}): ${what}`}`,
    );
    console.log(`accepted at ${new Date(time).toISOString()}, and final in entry ${sequence} of ${site}`);
  }
  console.log(`ledger ${keys.genesisHash}; compare this with the one that the operator has published`);
}

function printAudit(sources: readonly string[], { dir, receipts }: Options & { receipts: string[] }): void {
  const keys = new Directory(dir).readKeys();
  const result = auditOf(
    keys,
    sources,
    receipts.flatMap((file) => receiptsIn(file, keys)),
  );
  const { entries, settled, rejected, accounts, violations, outdated } = result;
  const verdict = violations.length > 0 ? 'NOT SOUND' : outdated.length > 0 ? 'UNDECIDED' : 'sound';
  for (const { name, balance } of verdict === 'sound' ? accounts : []) console.log(`${name} ${balance}`);
  for (const site of outdated)
    console.log(`${site}'s export lacks a grant that was credited: export it again`);
  if (result.abandoned > 0)
    console.log(`a recovery has abandoned ${result.abandoned} archived entries; their payments do not count`);
  if (verdict === 'UNDECIDED') process.exitCode = EXIT.usage;
  for (const { site, sequence, time } of result.heads)
    console.log(`${site} had ${sequence} entries at ${new Date(time).toISOString()}`);
  console.log(
    `ledger ${keys.genesisHash}\n${verdict}: ${entries} entries with ${settled} settled and ` +
      `${rejected} rejected transfers`,
  );
}

function printOutcomes(sources: readonly string[], { dir, ids }: Options & { ids?: string[] }): void {
  const open = new Set(ids);
  /** by site: the time of its last entry */
  const finalUntil = new Map<string, number>();
  const { violations } = auditOf(
    new Directory(dir).readKeys(),
    sources,
    [],
    ({ site, operations, sequence, time }) => {
      finalUntil.set(site, time);
      const acceptedAt = new Date(time).toISOString();
      for (const one of operations)
        if (one.type === 'transfer' && (ids === undefined || open.delete(one.id)))
          console.log(
            JSON.stringify({
              ...one,
              type: undefined,
              sequence,
              accepted_at: acceptedAt,
              final_at: acceptedAt,
            }),
          );
    },
  );
  for (const id of violations.length === 0 ? open : []) {
    const isOver = (finalUntil.get(homeOf(id)) ?? 0) > deadlineOf(id);
    console.log(JSON.stringify({ id, outcome: isOver ? 'none' : 'unknown' }));
  }
}

/** Prints the violations, and sets the exit code. */
function auditOf(
  keys: Keys,
  sources: readonly string[],
  receipts: readonly Proven[],
  visit?: (entry: Entry) => void,
) {
  const archives = sources.filter((one) => one !== '-' && statSync(one).isDirectory());
  const exports = sources
    .filter((one) => !archives.includes(one))
    .map((file) => {
      const [first = '', ...lines] = textOf(file).split('\n');
      const head = keys.openHead(jsonIn(first));
      if (head === null)
        throw new Error(`${file} is no export of this ledger: it does not begin with a signed head`);
      return { head, lines };
    });
  function* linesOf(site: string): Generator<string> {
    yield* archivedLines(archives, site);
    for (const { head, lines } of exports) if (head.site === site) yield* lines;
  }
  const heads = exports.map(({ head }) => head);
  let shownAt = performance.now();
  const result: Audit = audit(keys, { heads, linesOf, receipts }, (entry) => {
    visit?.(entry);
    if (performance.now() - shownAt < 5_000) return;
    shownAt = performance.now();
    console.error(`at entry ${entry.sequence} of ${entry.site}`);
  });
  for (const violation of result.violations) console.log(`violation: ${violation}`);
  if (result.violations.length > 0) process.exitCode = EXIT.violation;
  return { ...result, heads };
}

/** Exits unless there is one, all are valid, and each says the same as the answer around it. */
function receiptsIn(file: string, keys: Keys): readonly Proven[] {
  const json = Object(jsonIn(textOf(file))) as Record<string, unknown>;
  const batch = z.array(z.record(z.string(), z.unknown())).safeParse(json['transfers']).data;
  const answers = batch?.filter((one) => 'receipt' in one || one['outcome'] === 'settled') ?? [json];
  const proven = answers.flatMap((answer) => {
    const receipt = keys.openReceipt(answer['receipt'] ?? answer);
    const { outcome, reason = outcome } = answer;
    const told: Record<string, unknown> = { ...answer, outcome: outcome === 'rejected' ? reason : outcome };
    const agrees = ([field, value]: [string, unknown]): boolean => (told[field] ?? value) === value;
    return receipt !== null && Object.entries(receipt.decision).every(agrees) ? receipt : [];
  });
  if (proven.length > 0 && proven.length === answers.length) return proven;
  console.log(
    `invalid: ${file} lacks a matching receipt from the site of its id, in ledger ${keys.genesisHash}`,
  );
  process.exit(EXIT.violation);
}

/** Returns the fields that name these witnesses in the genesis or an order. Only a URL reveals an incarnation. */
async function nameWitnesses(nodes: readonly string[], options: Options, tries: number) {
  const token = latticeTokenOf(options);
  const identify = (url: string, left: number): Promise<NodeIdentity> =>
    fetchIdentity(url, token).catch(async (error: Error) => {
      if (left === 1) throw error;
      if (left % 10 === 5) console.error(`waiting for ${error.message}`);
      return pause(NODE_WAIT.everyMs).then(() => identify(url, left - 1));
    });
  const identities = await Promise.all(
    nodes.map(async (node): Promise<NodeIdentity> =>
      node.includes('://') ? identify(node, tries) : { peerId: node },
    ),
  );

  const witnesses = identities.map(({ peerId }) => peerId);
  const losses = identities.flatMap(({ peerId, incarnation }) =>
    incarnation === undefined ? [] : [[peerId, incarnation] as const],
  );
  return { witnesses, ...(losses.length > 0 && { incarnations: Object.fromEntries(losses) }) };
}

function latticeTokenOf({ latticeTokenFile: file }: Options): string | undefined {
  return file === undefined ? undefined : textOf(file).trim();
}

function textOf(file: string): string {
  return file === '-' ? standardInput : readFileSync(file, 'utf8');
}
