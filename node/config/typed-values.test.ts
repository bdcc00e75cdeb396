/** Values as people type them into `.env`: with a shell's shortcuts, Windows paths and a word processor's quotes. */
import { CLUSTER_KEY } from '../../test/support/cluster-keys.ts';
import { inspectConfig, type ConfigInspection } from './config.ts';
import { OWNER_ONLY_EXPOSURE } from './exposure.ts';
import type { Env } from '../system/env.ts';

const PATH_SETTINGS = [
  'AETHEL_STATE_DIR',
  'AETHEL_STATE_SLOTS',
  'AETHEL_LOG_FILE',
  'AETHEL_API_TOKEN_FILE',
  'AETHEL_API_TOKENS_FILE',
  'AETHEL_CLUSTER_KEY_ACCEPTED_FILE',
  'AETHEL_TLS_CERT_FILE',
  'AETHEL_CLI_CA_FILE',
];

it.each([
  ['~/dados', 'begins with ~'],
  ['"~/dados"', 'begins with ~'],
  ['~ana/dados', 'begins with ~'],
  ['$HOME/dados', 'contains a variable'],
  ['/srv/${USER}/dados', 'contains a variable'],
  ['%USERPROFILE%\\dados', 'contains a variable'],
  ['/srv/node#1', 'has a #'],
])('refuses the path %s in every setting, and names the cause', (value, cause) => {
  for (const name of PATH_SETTINGS)
    expect(inspect(`${name}=${value}`).problems).toContainEqual(toProblem(name, cause));
});

it.each([
  ['"C:\\aethel\\node1"', 'C:\\aethel\\node1'],
  ['"\\raid\\new" # a comment', '\\raid\\new'],
  ["'C:\\aethel\\node1'", 'C:\\aethel\\node1'],
  ['C:\\PROGRA~1\\node1', 'C:\\PROGRA~1\\node1'],
  ['./~/dados', './~/dados'],
  ['/srv/ana’s data/1 # a comment', '/srv/ana’s data/1'],
  ["'/srv/node#1'", '/srv/node#1'],
])('takes the path %s as typed', (value, path) => {
  expect(inspect(`AETHEL_STATE_DIR=${value}`).config?.stateDir).toBe(path);
});

it('refuses a path into which Docker Compose has put a line break', () => {
  const { problems } = inspect('', { AETHEL_STATE_DIR: 'C:\\aethel\node1' });
  expect(problems).toEqual([expect.objectContaining({ problem: expect.stringContaining('line break') })]);
});

it.each(['“”', '‘’', '„“', '‚‘', '””', '«»', '»«', '‹›', '「」', '＂＂', '´´', '“"'])(
  'refuses the quotes %s, and does not print a secret',
  ([opening, closing]) => {
    for (const name of ['AETHEL_STATE_DIR', 'AETHEL_ZONE', 'AETHEL_CLUSTER_KEY', 'NO_PROXY']) {
      const { problems } = inspect(`${name}=${opening}J8kq2vXw7RtY4mNp9ZcL${closing}`);
      expect(problems).toContainEqual(toProblem(name, 'typographic'));
      if (name === 'AETHEL_CLUSTER_KEY') expect(JSON.stringify(problems)).not.toContain('J8kq');
    }
  },
);

function toProblem(name: string, cause: string): unknown {
  return { name, problem: expect.stringContaining(cause), at: { file: '.env', line: 1 } };
}

function inspect(envFile: string, env: Env = {}): ConfigInspection {
  const read = (path: string): Uint8Array => {
    if (path === '.env') return Buffer.from(envFile);
    throw Object.assign(new Error('missing'), { code: 'ENOENT' });
  };
  return inspectConfig(
    { AETHEL_CLUSTER_KEY: CLUSTER_KEY, ...env },
    { read, getExposure: () => OWNER_ONLY_EXPOSURE },
  );
}
