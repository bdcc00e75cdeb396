import { globSync, readFileSync } from 'node:fs';

const TEST_FILES = globSync(
  '{node,client,ledger,sim,chaos,gate,demo,bench,scripts,test}/**/*.test.ts',
).filter((file) => !file.endsWith('requirements.test.ts'));

function findFiles(isMatch: (source: string) => boolean): readonly string[] {
  return TEST_FILES.filter((file) => isMatch(readFileSync(file, 'utf8')));
}

it('finds no test that is skipped without a reason', () => {
  expect(TEST_FILES.length).toBeGreaterThan(100);
  expect(findFiles((source) => /\b(it|test|describe)\.skip\b/.test(source))).toEqual([]);
});

it.each([
  ['a POSIX signal', /kill\([^\n]*'SIG(STOP|HUP|USR[12]|QUIT|INT)'/, /\b(SIGNALS|LINUX)\b/],
  ['a POSIX shell', /(spawn|execFile)(Sync)?\(\s*'((ba)?sh|mkfifo)'/, /needs\(/],
  ['a symbolic link', /symlinkSync\((?![^\n]*'junction')/, /\b(SYMBOLIC_LINKS|LINUX)\b/],
  ['the mode of a file', /\.mode & 0o777/, /\bFILE_MODES\b/],
])('finds no test file that uses %s without declaring it', (_feature, use, declaration) => {
  expect(findFiles((source) => use.test(source) && !declaration.test(source))).toEqual([]);
});
