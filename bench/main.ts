/**
 * The entry point of `npm run bench -- SUITE`. It runs one benchmark suite, and prints a table of the results and a
 * last line that reports whether the results met their thresholds.
 *
 * This folder benchmarks real processes of the node, which is this project's server program. Each subfolder contains
 * one suite, and README.md describes the suites. Read suite.ts next for the interface that every suite implements.
 */
import { writeFileSync } from 'node:fs';
import { program } from 'commander';
import { endProcess } from '../chaos/core/util/end-process.ts';
import { BackendUnavailableError } from '../chaos/core/cluster.ts';
import { listenForInterrupts } from '../chaos/core/util/interrupt.ts';
import { UsageError } from '../chaos/core/util/usage-error.ts';
import { clusterSuite } from './cluster/suite.ts';
import { conditionsSuite } from './conditions/suite.ts';
import { compareSuite } from './compare/suite.ts';
import { failoverSuite } from './failover/suite.ts';
import { interfacesSuite } from './interfaces/suite.ts';
import { ledgerSuite } from './ledger/suite.ts';
import { plotRatios } from './plot.ts';
import { proxySuite } from './proxy/suite.ts';
import { describeMachine, renderTable, formatVerdict } from './report.ts';
import { runInSandbox } from './sandbox.ts';
import { scaleSuite } from './scale/suite.ts';
import { startSuite } from './start/suite.ts';
import { isThresholdMet, type ResultRow, type Suite } from './suite.ts';
import { syncSuite } from './sync/suite.ts';
import { takeoverSuite } from './takeover/suite.ts';

const EXIT_OK = 0;
const EXIT_THRESHOLD_MISSED = 1;
const EXIT_NOT_MEASURED = 3;
const EXIT_CODE_HELP = `
Exit codes: 0 success, 1 a threshold was missed (with --gate), 3 wrong usage or the run failed, 130 interrupted.`;

/** The command-line options that every suite has in addition to its own. */
interface CommonOptions {
  /** If set, a missed threshold makes the command fail. */
  readonly gate?: true;
  /** The path of a file that receives the results as JSON. */
  readonly json?: string;
  /** The path of a file that receives an SVG bar chart of the results. */
  readonly plot?: string;
}

program
  .name('npm run bench --')
  .addHelpText('afterAll', EXIT_CODE_HELP)
  // The library `commander` exits after `--help` or a usage error. It would use code 1 for the error, but here that
  // code means a missed threshold.
  .exitOverride(({ exitCode }) => endProcess(exitCode === 0 ? EXIT_OK : EXIT_NOT_MEASURED));

registerSuite(failoverSuite);
registerSuite(takeoverSuite);
registerSuite(interfacesSuite);
registerSuite(clusterSuite);
registerSuite(conditionsSuite);
registerSuite(ledgerSuite);
registerSuite(syncSuite);
registerSuite(startSuite);
registerSuite(scaleSuite);
registerSuite(proxySuite);
registerSuite(compareSuite);

await program.parseAsync();

/** Adds the suite to the command line as a subcommand. */
function registerSuite<Options>(suite: Suite<Options>): void {
  const command = program.command(suite.name).description(suite.description);
  for (const option of suite.options) command.addOption(option);

  command
    .option('--gate', 'exit with code 1 if a result misses its threshold')
    .option('--json <file>', 'also write the results to this file as JSON')
    .option('--plot <file>', 'also draw the ratios as an SVG file')
    .action(async (options: Options & CommonOptions) => {
      const exitCode = await runSuite(suite, options);
      // The process must exit explicitly, because connections to removed containers may still be open.
      return endProcess(exitCode);
    });
}

/** Runs the suite, reports its results, and returns the exit code for the process. */
async function runSuite<Options>(suite: Suite<Options>, options: Options & CommonOptions): Promise<number> {
  const { signal, getExitCode: getInterruptExitCode } = listenForInterrupts();
  const reportProgress = (line: string): void => console.error(`… ${line}`);
  const machine = describeMachine();
  console.log(machine);

  try {
    const rows = await runInSandbox(signal, (sandbox) =>
      suite.run(options, { sandbox, signal, reportProgress }),
    );
    console.log(`\n${renderTable(rows)}\n\n${formatVerdict(suite.name, rows)}`);
    writeResultFiles(suite.name, options, machine, rows);

    const shouldFail = options.gate === true && !rows.every(isThresholdMet);
    return shouldFail ? EXIT_THRESHOLD_MISSED : EXIT_OK;
  } catch (error) {
    if (signal.aborted) return getInterruptExitCode();

    // The message of an expected error is written for the user, who needs no stack trace.
    const isExpectedError = error instanceof UsageError || error instanceof BackendUnavailableError;
    console.error(isExpectedError ? error.message : error);
    return EXIT_NOT_MEASURED;
  }
}

/** Writes the files that the options `--plot` and `--json` request. */
function writeResultFiles(
  suiteName: string,
  options: CommonOptions,
  machine: string,
  rows: readonly ResultRow[],
): void {
  if (options.plot !== undefined) writeFileSync(options.plot, plotRatios(rows));

  if (options.json !== undefined) {
    const json = JSON.stringify({ suite: suiteName, options, machine, rows }, null, 2);
    writeFileSync(options.json, `${json}\n`);
  }
}
