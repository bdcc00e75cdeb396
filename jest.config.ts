/**
 * All jest tests, as three projects. The npm scripts select one, and give it its time limit.
 *
 *   quick    `npm test`: `*.test.ts`, without `*.slow.test.ts` unless a pattern names them
 *   full     `npm run test:full`: the slow tests, and those that can try more (test/support/volume.ts), in full
 *   system   `npm run test:system -- FOLDER[/FILE]`: `*.system.ts`, which need Docker or other programs
 */
import { existsSync, globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import type { Config } from 'jest';

const ROOT = import.meta.dirname;
const FOLDERS = ['node', 'client', 'ledger', 'sim', 'chaos', 'gate', 'demo', 'bench', 'scripts', 'test'];
/** `chaos explore` writes its tests here. They start containers, so they run only if a pattern names them. */
const WRITTEN_TESTS = 'resilience';

const args = process.argv.slice(2);

/** ESM TypeScript through swc; the pinned Node reads this file without a loader. */
const shared = {
  testEnvironment: '<rootDir>/test/support/environment.ts',
  globalSetup: '<rootDir>/test/support/build-node.ts',
  extensionsToTreatAsEsm: ['.ts'],
  transform: {
    '^.+\\.ts$': [
      '@swc/jest',
      {
        jsc: {
          parser: { syntax: 'typescript' },
          target: 'es2024',
          experimental: { keepImportAttributes: true },
        },
        module: { type: 'es6' },
      },
    ],
  },
  // Patterns have no <rootDir>. On Windows, a backslash in that path would escape a following brace or dot.
  roots: [...FOLDERS, WRITTEN_TESTS].map((folder) => path.join(ROOT, folder)).filter(existsSync),
} satisfies Config;

export default {
  projects: [createQuickProject(), createFullProject(), createSystemProject()],
  reporters: ['default', '<rootDir>/test/support/skip-reporter.ts'],
  maxWorkers: 2,
  // A worker keeps the modules of every file that it ran. Its heap grows to 1 GB, and collections then stall tests.
  workerIdleMemoryLimit: '400MB',
} satisfies Config;

function createQuickProject() {
  const isPatternGiven = args.some((arg) => !arg.startsWith('-'));
  const onlyByPattern = ['\\.slow\\.test\\.ts$', `<rootDir>/${WRITTEN_TESTS}/`];
  return {
    ...shared,
    displayName: 'quick',
    testMatch: ['**/*.test.ts'],
    testPathIgnorePatterns: ['/node_modules/', ...(isPatternGiven ? [] : onlyByPattern)],
  };
}

function createFullProject() {
  const tests = globSync(`{${FOLDERS.join()}}/**/*.test.ts`, { cwd: ROOT });
  const withVolume = tests.filter((file) =>
    readFileSync(path.join(ROOT, file), 'utf8').includes("support/volume.ts'"),
  );
  return {
    ...shared,
    displayName: 'full',
    testMatch: ['**/*.slow.test.ts', ...withVolume.map((file) => `**/${file.replaceAll('\\', '/')}`)],
    globals: { isFullVolume: true },
  };
}

function createSystemProject() {
  const tests = globSync('*/*.system.ts', { cwd: path.join(ROOT, 'test') });
  const folders = new Set(tests.map((file) => path.dirname(file)));

  // Jest finds a pattern anywhere in a path, so by itself `ci` would also select a file named `capacity`.
  const namedFolders = args
    .filter((_, i) => !['-t', '--testNamePattern'].includes(args[i - 1] ?? ''))
    .map((arg) => arg.replace(/^test\//, '').replace(/\/.*/, ''))
    .filter((name) => folders.has(name));
  const patternsWithoutDocker = args.filter((arg) => /platforms\/(node-versions|powershell|wine)/.test(arg));
  const needsDocker = namedFolders.length === 0 || namedFolders.length > patternsWithoutDocker.length;

  return {
    ...shared,
    displayName: 'system',
    roots: [...(namedFolders.length > 0 ? namedFolders : folders)].map(
      (folder) => `<rootDir>/test/${folder}`,
    ),
    globalSetup: `<rootDir>/test/${needsDocker ? 'support/set-up-docker' : 'platforms/set-up'}.ts`,
    testMatch: ['**/*.system.ts'],
  };
}
