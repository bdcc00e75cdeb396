import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { OWNER_ONLY_EXPOSURE, realFileSystem, type ConfigFileSystem } from '../config/exposure.ts';
import { readTokens } from '../config/token-file.ts';
import { TokenError } from '../errors.ts';
import { findTokenRights, type Rights } from '../http/auth/tokens.ts';
import { runTokenCommand } from './token-command.ts';
import { expectFileMode } from '../../chaos/test/support/file-mode.ts';

let file: string;
beforeEach(() => {
  file = join(newDirectory(), 'new', 'api.tokens');
});

it('makes tokens that nodes accept, until they are revoked', () => {
  const billing = runTokenCommand(['add', 'billing', 'read', 'write:bills/', 'write:dues/'], file);
  const operator = runTokenCommand(['add', 'anna', 'operate'], file);
  expectFileMode(file, 0o400);
  expect(readFileSync(file, 'utf8')).not.toContain(billing.slice(-43));
  const write = ['bills/', 'dues/'];
  expect(rightsIn(billing)).toEqual({ read: ['', ...write], write, operate: false, holder: 'billing' });
  const ofAnna: Rights = { read: [], write: [], operate: true, holder: 'anna' };
  expect(rightsIn(operator)).toEqual(ofAnna);
  expect(runTokenCommand(['list'], file)).toMatch(
    /^billing {2}read write:bills\/ write:dues\/ .*\nanna {2}operate /,
  );

  expect(runTokenCommand(['revoke', 'billing'], file)).toBe('revoked billing');
  expect([rightsIn(billing), rightsIn(operator)]).toEqual([null, ofAnna]);
  runTokenCommand(['revoke', 'anna'], file);
  expect(runTokenCommand(['list'], file)).toBe('there are no tokens');
  // An empty list is a list: it does not open the node.
  expect(read()).toEqual(new Map());
});

it('refuses to list a file that does not exist', () => {
  expect(() => runTokenCommand(['list'], file)).toThrow(`cannot read ${file}`);
});

it.each([
  [['add'], 'the name of a token'],
  [['add', 'a b', 'read'], 'must be 1–64 letters'],
  [['add', 'one'], 'needs roles'],
  [['add', 'one', 'admin'], 'must be read, write, operate'],
  [['add', 'one', 'operate:a'], 'must be read, write, operate'],
  [['add', 'taken', 'read'], 'a token named taken already exists'],
  [['revoke'], 'needs the names'],
  [['revoke', 'taken', 'other'], 'there is no token other'],
  [['list', 'all'], 'see --help'],
  [[], 'see --help'],
])('refuses %j, and changes nothing', (words, problem) => {
  runTokenCommand(['add', 'taken', 'read'], file);
  const before = readFileSync(file, 'utf8');
  expect(() => runTokenCommand(words, file)).toThrow(TokenError);
  expect(() => runTokenCommand(words, file)).toThrow(problem);
  expect(readFileSync(file, 'utf8')).toBe(before);
});

it.each([
  ['no JSON', 'token', 'is not JSON'],
  ['another version', '{"version":2,"tokens":[]}', 'version'],
  ['a token as text', '{"version":1,"tokens":["secret"]}', 'tokens.0'],
  ['an unknown field', '{"version":1,"tokens":[],"open":true}', 'nrecognized'],
])('refuses a file with %s', (_what, text, problem) => {
  runTokenCommand(['add', 'one', 'read'], file);
  chmodSync(file, 0o600);
  writeFileSync(file, text);
  expect(() => runTokenCommand(['add', 'two', 'read'], file)).toThrow(problem);
  expect(() => read()).toThrow(problem);
});

it('refuses a file that others can write, and takes one that they can read', () => {
  runTokenCommand(['add', 'one', 'read'], file);
  const files = (level: 'readable' | 'writable'): ConfigFileSystem => ({
    ...realFileSystem,
    getExposure: () => ({ ...OWNER_ONLY_EXPOSURE, level }),
  });
  expect(() => read(files('writable'))).toThrow('other users can change');
  expect(read(files('readable'))?.size).toBe(1);
});

function read(files: ConfigFileSystem = realFileSystem): ReturnType<typeof readTokens> {
  const reportProblem = (name: string, problem: string): never => {
    throw new Error(`${name} ${problem}`);
  };
  return readTokens(file, { reportProblem, reportWarning: reportProblem }, files);
}

function rightsIn(token: string): Rights | null {
  return findTokenRights(token, { apiToken: null, apiTokens: read() });
}
