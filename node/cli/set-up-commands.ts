/** `config check`, `keygen`, `key …`, `token …`, `tls …`, `operator init`, `member …`: setting a cluster up. */
import { makeTokenFile } from './api-token.ts';
import { checkConfig } from '../config/check.ts';
import { disk } from '../config/exposure.ts';
import { inspectConfig } from '../config/config.ts';
import { CommandError, EXIT } from '../errors.ts';
import type { KeyStep } from './key-change.ts';
import { makeKeyFile } from './keygen.ts';
import { certify, initOperator } from './operator.ts';
import type { MemberAction } from '../protocol/members/certificate.ts';
import type { Call, Command } from './command.ts';

const OPERATOR: readonly [string, string] = ['--operator <dir>', 'the directory of the operator’s key'];
const AUTHORITY: readonly [string, string] = [
  '--authority <dir>',
  'the directory of the certificate authority',
];

export const SET_UP_COMMANDS: readonly Command[] = [
  {
    name: 'config check',
    summary: 'show the settings that a node would start with, and all problems and warnings',
    help: 'Exits with 0 if a node would start, else with 2. Never prints secrets.',
    examples: ['aethel config check'],
    run: async ({ isJson, write }) => {
      const report = checkConfig(inspectConfig(process.env, disk), isJson);
      await write(`${report.text}\n`);
      return report.isFine ? EXIT.ok : EXIT.config;
    },
  },
  {
    name: 'keygen',
    summary: 'write a random cluster key to a file, unless the file already has a key',
    options: [
      ['--out <file>', 'the file'],
      ['--api-token <file>', 'also write a token for the API: that of AETHEL_API_TOKEN, or a random one'],
    ],
    examples: ['aethel keygen --out .aethel/cluster.key'],
    run: async (call) => {
      const file = needed(call, 'out', 'FILE');
      const outcome = makeKeyFile(file);
      const text =
        outcome === 'made'
          ? `wrote a new cluster key to ${file}`
          : `${file} already has a key; nothing was changed`;
      const tokenFile = call.value('api-token');
      if (tokenFile !== undefined) makeTokenFile(tokenFile, process.env);
      call.say(text, { file, made: outcome === 'made' });
      return EXIT.ok;
    },
  },
  keyStep('list', 'show by fingerprint which cluster keys are in use'),
  keyStep('add', 'let members use a new cluster key, too: the first of three steps to change it'),
  keyStep('use', 'use the new cluster key, and let members use the old one: the second step'),
  keyStep('remove', 'accept the new cluster key only: the last step'),
  {
    name: 'token show',
    summary: 'print the one token that allows everything: that of AETHEL_API_TOKEN or its file',
    examples: ['TOKEN=$(docker compose exec node aethel token show)'],
    run: async ({ say }) => {
      const { apiToken } = inspectConfig(process.env, disk);
      if (apiToken === null)
        throw new CommandError('there is no AETHEL_API_TOKEN here, and no AETHEL_API_TOKEN_FILE');
      say(apiToken, { token: apiToken });
      return EXIT.ok;
    },
  },
  tokenStep('add', '<name> <role...>', 'create a token for the API and print it, only this once'),
  tokenStep('list', undefined, 'list the tokens of the API'),
  tokenStep('revoke', '<name...>', 'revoke tokens of the API'),
  {
    name: 'tls init',
    summary: 'create a certificate authority, unless there is one, and a new certificate for the nodes',
    args: '[name...]',
    options: [AUTHORITY, ['--out <dir>', 'where to write node.pem and ca.pem']],
    help:
      'Name every host name and address under which clients reach a node; localhost is always included. The ' +
      'certificate is valid for a year. Run the command again to renew it; running nodes notice that.',
    examples: ['aethel tls init lattice.example 192.0.2.1 --authority ~/aethel-authority --out .aethel'],
    run: async (call) => {
      const { initTls } = await import('./certificates.ts');
      const made = await initTls(needed(call, 'authority', 'DIR'), needed(call, 'out', 'DIR'), call.args);
      const settings = `AETHEL_TLS_CERT_FILE=${made.node}\nAETHEL_TLS_KEY_FILE=${made.node}`;
      call.say(`# for ${made.names.join(', ')}; give ${made.ca} to clients\n${settings}`, made);
      return EXIT.ok;
    },
  },
  {
    name: 'tls client',
    summary: 'print a certificate for a client, with its private key',
    args: '<name>',
    options: [AUTHORITY],
    onClosedPipe: 'fail',
    help: 'To give it roles, run `token add NAME ROLE… --certificate` with the same name.',
    examples: ['(umask 077; aethel tls client billing --authority ~/aethel-authority > billing.pem)'],
    run: async (call) => {
      const { clientCertificate } = await import('./certificates.ts');
      const pem = await clientCertificate(needed(call, 'authority', 'DIR'), call.args[0] ?? '');
      call.say(pem.trimEnd(), { pem });
      return EXIT.ok;
    },
  },
  {
    name: 'operator init',
    summary: 'create an operator’s key, unless there is one, and print its AETHEL_OPERATOR_KEY',
    options: [OPERATOR],
    examples: ['aethel operator init --operator ~/aethel-operator'],
    run: async (call) => {
      const id = await initOperator(needed(call, 'operator', 'DIR'));
      call.say(`AETHEL_OPERATOR_KEY=${id}`, { operator_key: id });
      return EXIT.ok;
    },
  },
  memberStep('admit', 'tell a node that these nodes are members'),
  memberStep('revoke', 'tell a node that these nodes are no longer members'),
  memberStep('forget', 'drop nodes that are gone from the list; without an operator, they can join again'),
  {
    name: 'member leave',
    summary: 'make a node hand over its data, leave the cluster for good, and exit',
    asksNode: true,
    examples: ['aethel member leave --at http://192.0.2.1:8000'],
    run: async ({ node, say }) => {
      const { text } = await node().ask('/api/lattice/members/leave', { method: 'POST' });
      say('the node has left the cluster', JSON.parse(text));
      return EXIT.ok;
    },
  },
];

function keyStep(step: KeyStep, summary: string): Command {
  return {
    name: `key ${step}`,
    summary,
    options: [['--file <file>', 'the key file; default: the one that AETHEL_CLUSTER_KEY_FILE names']],
    examples: [`aethel key ${step}`],
    run: async ({ value, say }) => {
      const file = value('file') ?? inspectConfig(process.env, disk).clusterKeyFile;
      if (file === null) throw new CommandError('key needs --file FILE, or AETHEL_CLUSTER_KEY_FILE');
      // The file's lock needs a package with native code, which other commands do not load.
      const { changeKey } = await import('./key-change.ts');
      const { keys, advice } = await changeKey(step, file);
      const lines = keys.map(({ fingerprint, use }) => `${fingerprint}  ${use}`);
      say([...lines, ...(advice === null ? [] : [advice])].join('\n'), { keys });
      return EXIT.ok;
    },
  };
}

function tokenStep(verb: 'add' | 'list' | 'revoke', args: string | undefined, summary: string): Command {
  return {
    name: `token ${verb}`,
    summary,
    ...(args !== undefined && { args }),
    options: [
      ['--file <file>', 'the file of tokens; default: the one that AETHEL_API_TOKENS_FILE names'],
      ...(verb === 'add'
        ? [['--certificate', 'make no token: the roles are for the TLS client of this name'] as const]
        : []),
    ],
    ...(verb === 'add' && {
      onClosedPipe: 'fail',
      help: 'Roles: read, write, operate, read:PREFIX, write:PREFIX.',
      examples: ['aethel token add billing read write:bills/'],
    }),
    run: async ({ args: names, value, has, say }) => {
      const file = value('file') ?? inspectConfig(process.env, disk).apiTokensFile;
      if (file === null) throw new CommandError('token needs --file FILE, or AETHEL_API_TOKENS_FILE');
      const isCertificate = has('certificate');
      const { runToken } = await import('./token-command.ts');
      const text = runToken([verb, ...names], file, isCertificate);
      const added = { name: names[0], token: isCertificate ? null : text };
      say(text, verb === 'add' ? added : text.split('\n'));
      return EXIT.ok;
    },
  };
}

const DONE: Readonly<Record<MemberAction, string>> = {
  admit: 'admitted',
  revoke: 'revoked',
  forget: 'forgot',
};

function memberStep(word: MemberAction, summary: string): Command {
  return {
    name: `member ${word}`,
    summary,
    args: '<id...>',
    asksNode: true,
    options: [OPERATOR],
    help:
      'An ID is the peer_id of a node; `aethel status` shows it. With --operator, the node tells the others. Without ' +
      'it, run the command against every node: nodes do not accept the change from each other.',
    examples: [`aethel member ${word} 12D3KooW… --operator ~/aethel-operator --at http://192.0.2.1:8000`],
    run: async (call) => {
      const { args: ids } = call;
      const send = async (body: string): Promise<string> =>
        (await call.node().ask('/api/lattice/members', { method: 'POST', body })).text;
      const members = await certify(word, ids, call.value('operator') ?? null, send);
      const text = `${DONE[word]} ${ids.join(', ')}; the list has ${members} members now`;
      call.say(text, { [DONE[word]]: ids, members });
      return EXIT.ok;
    },
  };
}

function needed({ value }: Call, option: string, what: string): string {
  const given = value(option);
  if (given !== undefined && given !== '') return given;
  throw new CommandError(`--${option} ${what} is missing`);
}
