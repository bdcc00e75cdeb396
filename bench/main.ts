/** `npm run bench -- SUITE`: runs one suite, and prints its table and its verdict. README.md describes the suites. */
import { writeFileSync } from 'node:fs';
import { program } from 'commander';
import { endProcess } from '../chaos/core/util/end-process.ts';
import { BackendUnavailableError } from '../chaos/core/cluster.ts';
import { listenForInterrupts } from '../chaos/core/util/interrupt.ts';
import { UsageError } from '../chaos/core/util/usage-error.ts';
import { cluster } from './cluster/suite.ts';
import { compare } from './compare/suite.ts';
import { failover } from './failover/suite.ts';
import { ledger } from './ledger/suite.ts';
import { plotRatios } from './plot.ts';
import { proxy } from './proxy/suite.ts';
import { describeMachine, renderTable, verdictOf } from './report.ts';
import { withSandbox } from './sandbox.ts';
import { scale } from './scale/suite.ts';
import { start } from './start/suite.ts';
import { isMet, type Suite } from './suite.ts';
import { sync } from './sync/suite.ts';

const EXIT_OK = 0;
const EXIT_MISSED = 1;
const EXIT_NOT_MEASURED = 3;
const HELP = `
Exit: 0 measured, 1 a threshold is missed (with --gate), 3 wrong usage or the run failed, 130 interrupted.`;

interface CommonOptions {
  readonly gate?: true;
  readonly json?: string;
  readonly plot?: string;
}

program
  .name('npm run bench --')
  .addHelpText('afterAll', HELP)
  .exitOverride(({ exitCode }) => endProcess(exitCode === 0 ? EXIT_OK : EXIT_NOT_MEASURED));
register(failover);
register(cluster);
register(ledger);
register(sync);
register(start);
register(scale);
register(proxy);
register(compare);
await program.parseAsync();

function register<Options>(suite: Suite<Options>): void {
  const command = program.command(suite.name).description(suite.description);
  for (const option of suite.options) command.addOption(option);
  command
    .option('--gate', 'exit with 1 if a threshold is missed')
    .option('--json <file>', 'also write the table to this file')
    .option('--plot <file>', 'also draw the ratios as an SVG file')
    // Exit explicitly: connections to removed containers may still be open.
    .action(async (options: Options & CommonOptions) => endProcess(await run(suite, options)));
}

/** @returns the exit code */
async function run<Options>(suite: Suite<Options>, options: Options & CommonOptions): Promise<number> {
  const { signal, exitCode } = listenForInterrupts();
  const progress = (line: string): void => console.error(`… ${line}`);
  const machine = describeMachine();
  console.log(machine);
  try {
    const rows = await withSandbox(signal, (sandbox) => suite.run(options, { sandbox, signal, progress }));
    console.log(`\n${renderTable(rows)}\n\n${verdictOf(suite.name, rows)}`);
    if (options.plot !== undefined) writeFileSync(options.plot, plotRatios(rows));
    if (options.json !== undefined)
      writeFileSync(
        options.json,
        `${JSON.stringify({ suite: suite.name, options, machine, rows }, null, 2)}\n`,
      );
    return options.gate === true && !rows.every(isMet) ? EXIT_MISSED : EXIT_OK;
  } catch (error) {
    if (signal.aborted) return exitCode();
    console.error(
      error instanceof UsageError || error instanceof BackendUnavailableError ? error.message : error,
    );
    return EXIT_NOT_MEASURED;
  }
}
