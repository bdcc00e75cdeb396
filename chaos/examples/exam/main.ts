/**
 * Implements `npm run exam`, which measures whether the chaos tool's `sweep` command finds the real bugs in ./bugs.ts.
 * A sweep injects faults into a system at many different points, and writes a test for each failure that it finds.
 *
 * The exam sweeps the buggy version of each library or server. A bug counts as found if the generated test passes on
 * the fixed version, and fails on the buggy version in at least four of five runs.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, rmSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { Argument, Option, program } from 'commander';
import type { SweepResult } from '../../api/index.ts';
import { BUGS } from './bugs.ts';
import type { Bug, BugVersion, ComposeVariables } from './bugs.ts';

const PROJECT_ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const TEST_RUN_COUNT = 5;
const MIN_FAILED_TEST_RUNS = 4;
/** The exam gives up on a bug after this many findings that are other bugs. */
const MAX_FINDINGS = 3;
const EXIT_CODE_INTERRUPTED = 130;
/** Matches the output of a test that has failed because of the bug, and not because of an error in the chaos tool. */
const VIOLATION_MESSAGE = / is violated: |the run has ended: fail/;

/** The result for one bug. */
interface ExamResult {
  readonly isSuccess: boolean;
  readonly summary: string;
}

program
  .name('npm run exam --')
  .addArgument(new Argument('[bugs...]', 'default: all').choices(Object.keys(BUGS)))
  .addOption(
    new Option(
      '--sweep <version>',
      'only run a sweep of this version, without stopping at the first finding',
    ).choices(['buggy', 'fixed', 'newest']),
  )
  .addHelpText(
    'after',
    '\nExit codes: 0 if all bugs were found (with --sweep: if no bug was found); 1 otherwise; 130 if interrupted',
  )
  .parse();
const { sweep: versionToSweep } = program.opts<{ sweep?: BugVersion }>();

// Child processes receive Ctrl-C too, and need time to clean up. `runNpmScript` exits after the child has ended.
process.on('SIGINT', () => {
  process.exitCode = EXIT_CODE_INTERRUPTED;
});

const summaryLines: string[] = [];
for (const [name, bug] of Object.entries(BUGS)) {
  const isSelected = program.args.length === 0 || program.args.includes(name);
  if (!isSelected) continue;

  const outputDirectory = `resilience/exam-${name}`;
  rmSync(`${PROJECT_ROOT}${outputDirectory}`, { recursive: true, force: true });

  const result =
    versionToSweep === undefined
      ? await examineBug(bug, outputDirectory)
      : await sweepVersion(bug, versionToSweep, outputDirectory);
  if (!result.isSuccess) process.exitCode ??= 1;
  summaryLines.push(`${name.padEnd(12)} ${result.summary}`);
}
console.log(['', ...summaryLines].join('\n'));

/**
 * Sweeps the buggy version until a finding has a test that passes on the fixed version, and then runs that test on the
 * buggy version. A library may have further bugs, so the sweep is resumed after any other finding.
 */
async function examineBug(bug: Bug, outputDirectory: string): Promise<ExamResult> {
  const examinedTestFiles = new Set<string>();
  let resumeArgs: readonly string[] = [];

  for (let otherFindingCount = 0; otherFindingCount < MAX_FINDINGS; otherFindingCount += 1) {
    const { findings, directory } = await runSweep(bug, 'buggy', outputDirectory, [
      '--fail-fast',
      ...resumeArgs,
    ]);
    const finding = findings[otherFindingCount];
    if (finding === undefined)
      return { isSuccess: false, summary: `MISSED, with ${otherFindingCount} other findings` };
    resumeArgs = ['--resume', directory];

    const testFiles = globSync(`${outputDirectory}/*.test.ts`, { cwd: PROJECT_ROOT });
    const testFile = testFiles.find((file) => !examinedTestFiles.has(file));
    if (testFile === undefined) continue;
    examinedTestFiles.add(testFile);

    const fixedVersionRun = await runNpmScript(['test', '--', testFile], bug.getVariables('fixed'));
    if (fixedVersionRun.exitCode !== 0) continue;

    const failureCount = await countFailuresOnBuggyVersion(bug, testFile);
    const isFound = failureCount >= MIN_FAILED_TEST_RUNS;
    const elapsedTime = `after ${otherFindingCount} other findings and ${Math.round(finding.foundAtMs / 1_000)} s`;
    return {
      isSuccess: isFound,
      summary:
        `${isFound ? 'found' : 'MISSED'} ${elapsedTime}: ${finding.checker}, ${finding.fault}; ` +
        `its test failed ${failureCount} of ${TEST_RUN_COUNT} times`,
    };
  }
  return { isSuccess: false, summary: `MISSED, with ${MAX_FINDINGS} other findings` };
}

async function countFailuresOnBuggyVersion(bug: Bug, testFile: string): Promise<number> {
  let failureCount = 0;
  for (let run = 0; run < TEST_RUN_COUNT; run += 1) {
    const { stdout } = await runNpmScript(['test', '--', testFile, '--json'], bug.getVariables('buggy'));
    if (VIOLATION_MESSAGE.test(stdout)) failureCount += 1;
  }
  return failureCount;
}

/** Implements `--sweep`, which runs a complete sweep of one version. The result is a success if the sweep passes. */
async function sweepVersion(bug: Bug, version: BugVersion, outputDirectory: string): Promise<ExamResult> {
  const { verdict, findings } = await runSweep(bug, version, outputDirectory, ['--repeats', '2']);
  const findingLines = findings.map(({ checker, fault }) => `${checker}: ${fault}`);
  return { isSuccess: verdict === 'pass', summary: [verdict, ...findingLines].join('\n  ') };
}

async function runSweep(
  bug: Bug,
  version: BugVersion,
  outputDirectory: string,
  extraArgs: readonly string[],
) {
  const args = [
    'chaos',
    '--',
    'sweep',
    '--target',
    `chaos/examples/exam/${bug.targetFile}`,
    '--out',
    outputDirectory,
    '--json',
    ...extraArgs,
  ];
  const { stdout } = await runNpmScript(args, bug.getVariables(version));

  // If the command fails before the sweep begins, its JSON output has no verdict and no findings.
  const { verdict = 'error', findings = [], directory = '' } = JSON.parse(stdout) as Partial<SweepResult>;
  return { verdict, findings, directory };
}

/** Runs `npm run` with these arguments and additional environment variables, and collects its standard output. */
async function runNpmScript(
  args: readonly string[],
  variables: ComposeVariables,
): Promise<{ exitCode: unknown; stdout: string }> {
  // On Windows, npm is a batch file, which `spawn` cannot start. So npm's JavaScript file is run with Node.js instead,
  // if the path of that file is known.
  const npmScriptPath = process.env['npm_execpath'];
  const executable = npmScriptPath === undefined ? 'npm' : process.execPath;
  const leadingArgs = npmScriptPath === undefined ? [] : [npmScriptPath];
  const child = spawn(executable, [...leadingArgs, 'run', '--silent', ...args], {
    cwd: PROJECT_ROOT,
    env: { ...process.env, ...variables },
    stdio: ['ignore', 'pipe', 'inherit'],
  });

  const [stdout, closeEventArgs] = await Promise.all([text(child.stdout), once(child, 'close')]);
  if (process.exitCode === EXIT_CODE_INTERRUPTED) process.exit();

  const [exitCode] = closeEventArgs;
  return { exitCode, stdout };
}
