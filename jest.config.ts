/**
 * Configures all jest tests of the repository as three projects. Each npm script selects one project and sets the time
 * limit of its tests.
 *
 * - `npm test` runs the project "quick": all `*.test.ts` files. It skips `*.slow.test.ts` files unless a pattern on the
 *   command line selects them.
 * - `npm run test:full` runs the project "full": the slow tests, and the tests with an adjustable amount of work (see
 *   chaos/test/support/volume.ts), which then use their larger amount.
 * - `npm run test:system -- PATH` runs the project "system": the `*.system.ts` files, which need Docker or other
 *   external programs.
 */
import { existsSync, globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import type { Config } from 'jest';
import { TYPESCRIPT_ESM_OPTIONS } from './chaos/jest.config.ts';

const ROOT = import.meta.dirname;
const SOURCE_FOLDERS = [
  'node',
  'client',
  'ledger',
  'sim',
  'chaos',
  'gate',
  'demo',
  'bench',
  'scripts',
  'test',
];
/**
 * The folder into which the command `chaos explore` writes the tests that it generates. These tests start containers,
 * so they run only if a pattern on the command line selects them.
 */
const GENERATED_TESTS_FOLDER = 'resilience';

/** Matches the paths of the system tests that do not need Docker. */
const DOCKER_FREE_TESTS = /platforms\/(node-versions|powershell|wine)/;

const args = process.argv.slice(2);

const sharedConfig = {
  testEnvironment: '<rootDir>/test/support/environment.ts',
  globalSetup: '<rootDir>/test/support/build-node.ts',
  ...TYPESCRIPT_ESM_OPTIONS,
  // The folders are listed here so that the `testMatch` patterns need not contain <rootDir>. On Windows, a backslash
  // in that path would escape a following brace or dot in a pattern.
  roots: [...SOURCE_FOLDERS, GENERATED_TESTS_FOLDER]
    .map((folder) => path.join(ROOT, folder))
    .filter(existsSync),
} satisfies Config;

export default {
  projects: [createQuickProject(), createFullProject(), createSystemProject()],
  reporters: ['default', '<rootDir>/chaos/test/support/skip-reporter.ts'],
  maxWorkers: 2,
  // A worker keeps the modules of every file that it has run. Without this limit, its heap grows to 1 GB, and garbage
  // collections then stall the tests.
  workerIdleMemoryLimit: '400MB',
} satisfies Config;

function createQuickProject() {
  const isPatternGiven = args.some((arg) => !arg.startsWith('-'));
  const optInPaths = ['\\.slow\\.test\\.ts$', `<rootDir>/${GENERATED_TESTS_FOLDER}/`];
  const skippedPaths = isPatternGiven ? [] : optInPaths;

  return {
    ...sharedConfig,
    displayName: 'quick',
    testMatch: ['**/*.test.ts'],
    testPathIgnorePatterns: ['/node_modules/', ...skippedPaths],
  };
}

function createFullProject() {
  // Finding the adjustable tests means reading every test file, so it is skipped if another project is selected.
  const isOtherProjectSelected = args.some((arg) => /^--selectProjects=(quick|system)$/.test(arg));
  const adjustableTests = isOtherProjectSelected ? [] : listAdjustableTests();
  const adjustableTestPatterns = adjustableTests.map((file) => `**/${file.replaceAll('\\', '/')}`);

  return {
    ...sharedConfig,
    displayName: 'full',
    testMatch: ['**/*.slow.test.ts', ...adjustableTestPatterns],
    // volume.ts reads this flag, and selects the larger amount of work.
    globals: { isFullVolume: true },
  };
}

/** Lists the test files with an adjustable amount of work, which are the files that import volume.ts. */
function listAdjustableTests(): readonly string[] {
  const testFiles = globSync(`{${SOURCE_FOLDERS.join()}}/**/*.test.ts`, { cwd: ROOT });
  return testFiles.filter((file) => {
    const source = readFileSync(path.join(ROOT, file), 'utf8');
    return source.includes("support/volume.ts'");
  });
}

function createSystemProject() {
  const pathPatterns = listPathPatterns();
  const runsAllTests = pathPatterns.length === 0;
  const needsDocker = runsAllTests || pathPatterns.some((pattern) => !DOCKER_FREE_TESTS.test(pattern));
  const setUpModule = needsDocker ? 'support/set-up-docker' : 'platforms/set-up';

  return {
    ...sharedConfig,
    displayName: 'system',
    globalSetup: `<rootDir>/test/${setUpModule}.ts`,
    testMatch: ['**/*.system.ts'],
  };
}

/** Lists the command-line arguments that select test files by their path. */
function listPathPatterns(): readonly string[] {
  return args.filter((arg, index) => {
    const previousArg = args[index - 1] ?? '';
    const isOption = arg.startsWith('-');
    const isTestNamePattern = ['-t', '--testNamePattern'].includes(previousArg);
    return !isOption && !isTestNamePattern;
  });
}
