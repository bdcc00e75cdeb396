import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { devNull } from 'node:os';
import { join } from 'node:path';
import { checkLogFile, prepareLogFile } from './log-file.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';

let directory: string;

beforeEach(() => {
  directory = newDirectory();
  writeFileSync(join(directory, 'file'), '');
  mkdirSync(join(directory, 'directory'));
});

it.each(['file', 'new', 'directory/new', 'new/newer/newest', devNull])('accepts the path %s', (name) => {
  const path = name === devNull ? name : join(directory, name);
  const before = readdirSync(directory);
  expect(checkLogFile(path)).toBeNull();
  expect(readdirSync(directory)).toEqual(before);
  expect(prepareLogFile(path)).toBeNull();
});

it.each([
  ['directory', 'EISDIR'],
  ['file/new', 'ENOTDIR'],
  ['file/new/newer', 'ENOTDIR'],
])('refuses %s, also without creating anything: %s', (name, code) => {
  const path = join(directory, name);
  expect(checkLogFile(path)).toContain(code);
  expect(prepareLogFile(path)).toContain(code);
});
