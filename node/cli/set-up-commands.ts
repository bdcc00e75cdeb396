/**
 * Defines the commands that set up a cluster and manage its credentials and members: `config check`, `keygen`, and the
 * groups `key`, `token`, `tls`, `operator` and `member`. Some of the modules that do the work are imported only when
 * their command runs, so that the other commands do not load their dependencies.
 */
import { ensureTokenFile } from './api-token.ts';
import { createConfigReport } from '../config/config-report.ts';
import { findPathProblem } from '../config/cross-checks.ts';
import { realFileSystem } from '../config/exposure.ts';
import { inspectConfig } from '../config/config.ts';
import { CommandError, EXIT_CODE } from '../errors.ts';
import type { KeyStep } from './key-rotation.ts';
import { ensureKeyFile } from './keygen.ts';
import { changeMembership, initOperator } from './operator.ts';
import type { MemberAction } from '../protocol/members/certificate.ts';
import type { CommandContext, Command } from './command.ts';
import { findOwnToken } from './settings.ts';

const OPERATOR_OPTION: readonly [string, string] = [
  '--operator <dir>',
  'the directory of the operator’s key',
];
const AUTHORITY_OPTION: readonly [string, string] = [
  '--authority <dir>',
  'the directory of the certificate authority',
];

/** How the output of the `member` commands reports each action. */
const PAST_TENSE_BY_ACTION: Readonly<Record<MemberAction, string>> = {
  admit: 'admitted',
  revoke: 'revoked',
  forget: 'forgot',
};

export const SET_UP_COMMANDS: readonly Command[] = [
  {
    name: 'config check',
    summary: 'show the settings that a node would start with, and all problems and warnings',
    help: 'Exits with 0 if a node would start, and with 2 otherwise. Never prints secrets.',
    examples: ['aethel config check'],
    run: async (context) => {
      // `inspectConfig` parses the settings as a node would. It also checks the files that they name.
      const report = createConfigReport(inspectConfig(process.env, realFileSystem), context.isJson);
      await context.write(`${report.text}\n`);
      return report.isValid ? EXIT_CODE.ok : EXIT_CODE.config;
    },
  },
  {
    name: 'keygen',
    summary: 'write a random cluster key to a file, unless the file already has a key',
    options: [
      ['--out <file>', 'the key file to write'],
      [
        '--api-token <file>',
        'also write an API token to this file: the value of AETHEL_API_TOKEN, or a random token',
      ],
    ],
    examples: ['aethel keygen --out .aethel/cluster.key'],
    run: async (context) => {
      const file = getRequiredOption(context, 'out', 'FILE');
      const wasCreated = ensureKeyFile(file) === 'made';

      const tokenFile = context.getOption('api-token');
      if (tokenFile !== undefined) ensureTokenFile(tokenFile, process.env);

      const text = wasCreated
        ? `wrote a new cluster key to ${file}`
        : `${file} already has a key; nothing was changed`;
      context.printResult(text, { file, made: wasCreated });
      return EXIT_CODE.ok;
    },
  },
  createKeyCommand('list', 'show the fingerprints of the cluster keys in use'),
  createKeyCommand(
    'add',
    'key change, step 1 of 3: generate a new cluster key, and accept it as well as the old key',
  ),
  createKeyCommand('use', 'key change, step 2 of 3: use the new cluster key, and still accept the old key'),
  createKeyCommand('remove', 'key change, step 3 of 3: remove the cluster key that is not in use'),
  {
    name: 'token show',
    summary: 'print the full-access API token: the configured one, or the one that the node has created',
    examples: ['TOKEN=$(docker compose exec node aethel token show)'],
    run: async (context) => {
      const apiToken = inspectConfig(process.env, realFileSystem).apiToken ?? findOwnToken();
      if (apiToken === null)
        throw new CommandError(
          'no valid token is set in AETHEL_API_TOKEN or AETHEL_API_TOKEN_FILE, and the state directory has ' +
            'none; run this command with the settings of the node, for example in its container',
        );

      context.printResult(apiToken, { token: apiToken });
      return EXIT_CODE.ok;
    },
  },
  {
    ...createTokenCommand('add', 'create an API token and print it; the token cannot be shown again'),
    args: '<name> <role...>',
  },
  createTokenCommand('list', 'list the API tokens'),
  { ...createTokenCommand('revoke', 'revoke API tokens'), args: '<name...>' },
  {
    name: 'tls init',
    summary: 'create a certificate authority, unless there is one, and a new certificate for the nodes',
    args: '[name...]',
    options: [AUTHORITY_OPTION, ['--out <dir>', 'where to write node.pem and ca.pem']],
    help:
      'Name every host name and address under which clients reach a node; localhost is always included. The ' +
      'certificate is valid for a year. Run the command again to renew it; running nodes reload the certificate.',
    examples: ['aethel tls init lattice.example 192.0.2.1 --authority ~/aethel-authority --out .aethel'],
    run: async (context) => {
      const { initTls } = await import('./certificates.ts');
      const authorityDirectory = getRequiredOption(context, 'authority', 'DIR');
      const outputDirectory = getRequiredOption(context, 'out', 'DIR');
      const result = await initTls(authorityDirectory, outputDirectory, context.args);

      // `result.node` is the path of node.pem. Both settings name that file, which holds the certificate and its key.
      const settings = `AETHEL_TLS_CERT_FILE=${result.node}\nAETHEL_TLS_KEY_FILE=${result.node}`;
      context.printResult(
        `# for ${result.names.join(', ')}; give ${result.ca} to clients\n${settings}`,
        result,
      );
      return EXIT_CODE.ok;
    },
  },
  {
    name: 'tls client',
    summary: 'print a certificate for a client, with its private key',
    args: '<name>',
    options: [AUTHORITY_OPTION],
    // If the reader of the output closes the pipe, the private key is lost, so the command must fail.
    onClosedPipe: 'fail',
    help: 'To give the client roles, run `token add NAME ROLE… --certificate` with the same name.',
    examples: ['(umask 077; aethel tls client billing --authority ~/aethel-authority > billing.pem)'],
    run: async (context) => {
      const { createClientCertificate } = await import('./certificates.ts');
      const [clientName = ''] = context.args;
      const pem = await createClientCertificate(getRequiredOption(context, 'authority', 'DIR'), clientName);
      context.printResult(pem.trimEnd(), { pem });
      return EXIT_CODE.ok;
    },
  },
  {
    name: 'operator init',
    summary: 'create an operator’s key, unless there is one, and print its AETHEL_OPERATOR_KEY',
    options: [OPERATOR_OPTION],
    examples: ['aethel operator init --operator ~/aethel-operator'],
    run: async (context) => {
      const publicKey = await initOperator(getRequiredOption(context, 'operator', 'DIR'));
      context.printResult(`AETHEL_OPERATOR_KEY=${publicKey}`, { operator_key: publicKey });
      return EXIT_CODE.ok;
    },
  },
  createMemberCommand('admit', 'admit these nodes as members of the cluster'),
  createMemberCommand('revoke', 'revoke the membership of these nodes'),
  createMemberCommand(
    'forget',
    'remove permanently offline nodes from the member list; without an operator key, they can join again',
  ),
  {
    name: 'member leave',
    summary: 'make a node hand over its data, leave the cluster permanently, and exit',
    needsNode: true,
    examples: ['aethel member leave --at http://192.0.2.1:8000'],
    run: async (context) => {
      const response = await context.createClient().request('/api/lattice/members/leave', { method: 'POST' });
      context.printResult('the node has left the cluster', JSON.parse(response.text));
      return EXIT_CODE.ok;
    },
  },
];

/** Creates one of the `key` commands, which rotate the secret that all nodes share. */
function createKeyCommand(step: KeyStep, summary: string): Command {
  return {
    name: `key ${step}`,
    summary,
    options: [['--file <file>', 'the key file; default: AETHEL_CLUSTER_KEY_FILE']],
    examples: [`aethel key ${step}`],
    run: async (context) => {
      const file = context.getOption('file') ?? inspectConfig(process.env, realFileSystem).clusterKeyFile;
      if (file === null)
        throw new CommandError(
          'no cluster key file was given; pass --file FILE, or set AETHEL_CLUSTER_KEY_FILE',
        );
      assertUsablePath(file);

      // Locking the key file needs a package with native code, which the other commands should not have to load.
      const { changeKey } = await import('./key-rotation.ts');
      const { keys, advice } = await changeKey(step, file);

      const lines = keys.map((key) => `${key.fingerprint}  ${key.use}`);
      if (advice !== null) lines.push(advice);
      context.printResult(lines.join('\n'), { keys });
      return EXIT_CODE.ok;
    },
  };
}

type TokenAction = 'add' | 'list' | 'revoke';

/** Creates one of the `token` commands, which manage the tokens of the HTTP API. */
function createTokenCommand(action: TokenAction, summary: string): Command {
  const fileOption = ['--file <file>', 'the token file; default: AETHEL_API_TOKENS_FILE'] as const;
  const command: Command = {
    name: `token ${action}`,
    summary,
    options: [fileOption],
    run: (context) => runTokenAction(action, context),
  };
  if (action !== 'add') return command;

  return {
    ...command,
    options: [
      fileOption,
      ['--certificate', 'create no token, and give the roles to the TLS client certificate with this name'],
    ],
    // A new token that does not reach the reader is lost, so a closed pipe is an error.
    onClosedPipe: 'fail',
    help: 'Roles: read, write, operate, read:PREFIX, write:PREFIX.',
    examples: ['aethel token add billing read write:bills/'],
  };
}

async function runTokenAction(action: TokenAction, context: CommandContext): Promise<number> {
  const file = context.getOption('file') ?? inspectConfig(process.env, realFileSystem).apiTokensFile;
  if (file === null)
    throw new CommandError('no token file was given; pass --file FILE, or set AETHEL_API_TOKENS_FILE');
  assertUsablePath(file);

  const isCertificate = context.hasFlag('certificate');
  const { runTokenCommand } = await import('./token-command.ts');
  const output = runTokenCommand([action, ...context.args], file, isCertificate);

  if (action === 'add') {
    // The output of `add` is the new token, unless the roles went to a client certificate.
    context.printResult(output, { name: context.args[0], token: isCertificate ? null : output });
  } else {
    context.printResult(output, output.split('\n'));
  }
  return EXIT_CODE.ok;
}

/** Creates one of the `member` commands that change the list of the cluster's members. */
function createMemberCommand(action: MemberAction, summary: string): Command {
  return {
    name: `member ${action}`,
    summary,
    args: '<id...>',
    needsNode: true,
    options: [OPERATOR_OPTION],
    help:
      'An ID is the peer_id of a node; `aethel status` shows it. With --operator, the node passes the change on ' +
      'to the other members. Without --operator, run the command against every node: nodes do not accept the ' +
      'change from each other.',
    examples: [`aethel member ${action} 12D3KooW… --operator ~/aethel-operator --at http://192.0.2.1:8000`],
    run: async (context) => {
      const peerIds = context.args;
      const keyDirectory = context.getOption('operator') ?? null;
      const send = async (body: string): Promise<string> => {
        const response = await context
          .createClient()
          .request('/api/lattice/members', { method: 'POST', body });
        return response.text;
      };
      const memberCount = await changeMembership(action, peerIds, keyDirectory, send);

      const pastTense = PAST_TENSE_BY_ACTION[action];
      const memberCountText = memberCount === 1 ? '1 member' : `${memberCount} members`;
      const text = `${pastTense} ${peerIds.join(', ')}; the member list has ${memberCountText} now`;
      context.printResult(text, { [pastTense]: peerIds, members: memberCount });
      return EXIT_CODE.ok;
    },
  };
}

/** Refuses a path that a node would refuse too, so that the command does not create a directory such as `./~`. */
function assertUsablePath(path: string): void {
  const problem = findPathProblem(path);
  if (problem !== null) throw new CommandError(`the path of the file ${problem}`);
}

/**
 * Returns the value of an option, or throws if the option is missing or empty.
 *
 * @param placeholder Stands for the value in the error message, for example `FILE`.
 */
function getRequiredOption(context: CommandContext, name: string, placeholder: string): string {
  const value = context.getOption(name);
  if (value === undefined || value === '') throw new CommandError(`--${name} ${placeholder} is missing`);
  return value;
}
