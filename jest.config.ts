/**
 * All jest tests, as three projects. The npm scripts select one, and give it its time limit.
 *
 *   quick    `npm test`: `*.test.ts`, without `*.slow.test.ts` unless a pattern names them
 *   full     `npm run test:full`: the slow tests, and those that can try more (chaos/test/support/volume.ts), in full
 *   system   `npm run test:system -- PATH`: `*.system.ts`, which need Docker or other programs
 */
import { existsSync, globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import type { Config } from 'jest';
import { TYPESCRIPT_MODULES } from './chaos/jest.config.ts';

const ROOT = import.meta.dirname;
const FOLDERS = ['node', 'client', 'ledger', 'sim', 'chaos', 'gate', 'demo', 'bench', 'scripts', 'test'];
/** `chaos explore` writes its tests here. They start containers, so they run only if a pattern names them. */
const WRITTEN_TESTS = 'resilience';

const WITHOUT_DOCKER = /platforms\/(node-versions|powershell|wine)/;

const args = process.argv.slice(2);

const shared = {
  testEnvironment: '<rootDir>/test/support/environment.ts',
  globalSetup: '<rootDir>/test/support/build-node.ts',
  ...TYPESCRIPT_MODULES,
  // Patterns have no <rootDir>. On Windows, a backslash in that path would escape a following brace or dot.
  roots: [...FOLDERS, WRITTEN_TESTS].map((folder) => path.join(ROOT, folder)).filter(existsSync),
} satisfies Config;

export default {
  projects: [createQuickProject(), createFullProject(), createSystemProject()],
  reporters: ['default', '<rootDir>/chaos/test/support/skip-reporter.ts'],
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
  // Reading every test file takes time, which the other projects need not spend.
  const isNeeded = !args.some((arg) => /^--selectProjects=(quick|system)$/.test(arg));
  const tests = isNeeded ? globSync(`{${FOLDERS.join()}}/**/*.test.ts`, { cwd: ROOT }) : [];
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
  const patterns = args.filter(
    (arg, i) => !arg.startsWith('-') && !['-t', '--testNamePattern'].includes(args[i - 1] ?? ''),
  );
  const needsDocker = patterns.length === 0 || !patterns.every((pattern) => WITHOUT_DOCKER.test(pattern));
  return {
    ...shared,
    displayName: 'system',
    globalSetup: `<rootDir>/test/${needsDocker ? 'support/set-up-docker' : 'platforms/set-up'}.ts`,
    testMatch: ['**/*.system.ts'],
  };
}
