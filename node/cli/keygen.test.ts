import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { KeygenError } from '../errors.ts';
import { ensureKeyFile } from './keygen.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { needs, POSIX_SHELL } from '../../chaos/test/support/requirements.ts';
import { expectFileMode } from '../../chaos/test/support/file-mode.ts';

const MAIN = fileURLToPath(new URL('../main.ts', import.meta.url));

let directory: string;
let file: string;

beforeEach(() => {
  directory = newDirectory();
  file = join(directory, 'cluster.key');
});

it('makes a key once, which nobody else may read', () => {
  expect(ensureKeyFile(file)).toBe('made');
  const key = readFileSync(file, 'utf8');
  expect(key).toMatch(/^[0-9a-f]{64}\n$/);
  expectFileMode(file, 0o400);
  expect(ensureKeyFile(file)).toBe('kept');
  expect(readFileSync(file, 'utf8')).toBe(key);
  expect(readdirSync(directory)).toEqual(['cluster.key']);
});

it.each([
  ['empty', '', '(is 0)'],
  ['blank', '\n\n  \n', '(is 0)'],
  ['short', 'half of a', '(is 9)'],
  ['weak', 'a'.repeat(16), 'can be guessed'],
])('refuses a file that is %s, and leaves it', (_what, text, word) => {
  writeFileSync(file, text);
  expect(() => ensureKeyFile(file)).toThrow(KeygenError);
  expect(() => ensureKeyFile(file)).toThrow(word);
  expect(readFileSync(file, 'utf8')).toBe(text);
  expect(readdirSync(directory)).toEqual(['cluster.key']);
});

it('creates the directory, for its owner only', () => {
  expect(ensureKeyFile(join(directory, 'new', 'cluster.key'))).toBe('made');
  expectFileMode(join(directory, 'new'), 0o700);
});

it('refuses what is no file, and a directory that cannot be there', () => {
  expect(() => ensureKeyFile(directory)).toThrow('EISDIR');
  writeFileSync(file, 'no directory');
  expect(() => ensureKeyFile(join(file, 'cluster.key'))).toThrow('cannot write');
});

needs(POSIX_SHELL).it('leaves nothing where nothing can be written, and makes one once it can', () => {
  // The process takes no harm of SIGXFSZ, so a write beyond the limit fails as one to a full disk does. Node stores its
  // compile cache after it has given its signal handlers back, so the limit would end it then: no cache here.
  const limited = spawnSync(
    'bash',
    ['-c', `ulimit -f 0; exec "$0" "$1" keygen --out "$2"`, process.execPath, MAIN, file],
    { env: { ...process.env, NODE_DISABLE_COMPILE_CACHE: '1' } },
  );
  expect(limited.status).toBe(3);
  expect(limited.stderr.toString()).toContain('cannot write');
  expect(readdirSync(directory)).toEqual([]);
  const free = spawnSync(process.execPath, [MAIN, 'keygen', '--out', file]);
  expect([free.status, readdirSync(directory)]).toEqual([0, ['cluster.key']]);
});
