/** The lab as a program: signals, exit codes, and which command. */
import { randomInt } from 'node:crypto';
import { inspect } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import { UsageError } from '../core/util/usage-error.ts';
import { parseCommand } from './cli.ts';
import { BackendUnavailableError } from '../core/cluster.ts';
import { isInterrupted, UncaughtError } from '../core/util/interrupt.ts';
import { addToJson, chooseOutput, endOutput } from '../core/util/json-output.ts';
import { PROGRAM } from '../core/util/program.ts';
import { perform } from './commands.ts';
import { endProcess } from '../core/util/end-process.ts';
import { KeyUnusableError } from '../pack/key.ts';
import { prefixed } from '../report/text.ts';
import { ResultsUnwritableError, RunUnreadableError } from '../core/run/run-directory.ts';
import { EXIT_CODES } from '../core/verdict.ts';
import { ScenarioUnsupportedError } from '../core/lab.ts';
import { BadFileError } from '../core/util/files.ts';
import { withFallback } from './without-engine.ts';

/**
 * `npm run` forwards Ctrl-C although the terminal has sent it to us as well. Two signals within this time count as one.
 */
const SAME_SIGNAL_MS = 1_000;
const CLEAN_UP_LIMIT_MS = 120_000;

/** These errors are explained by their message. Any other is a bug of the lab and is printed with its stack. */
const KNOWN = [
  UsageError,
  BackendUnavailableError,
  RunUnreadableError,
  ResultsUnwritableError,
  KeyUnusableError,
  BadFileError,
  ScenarioUnsupportedError,
];

export interface MainOptions {
  /** Printed after the error if the machine lacks a container engine or an image. Default: nothing. */
  readonly setupAdvice?: string;
}

/**
 * Runs the lab's command line, and ends the process with the command's exit code.
 *
 * @example
 * await main(['--default-target', 'target.ts', ...process.argv.slice(2)]);
 */
export async function main(args: readonly string[], { setupAdvice }: MainOptions = {}): Promise<never> {
  // On a large machine, V8 lets the heap grow to four times what is alive before it collects.
  setFlagsFromString('--heap-growing-percent=30');
  chooseOutput(args);
  const { signal, isSignalled } = watchForInterruptions();
  try {
    const command = parseCommand(args, () => randomInt(0x1_0000_0000));
    const isBackendChosen = args.some((word) => word.startsWith('--cluster'));
    const exitCode = await (isBackendChosen
      ? perform(command, signal)
      : withFallback(command, (chosen) => perform(chosen, signal)));
    if (signal.reason instanceof UncaughtError) return await leave(EXIT_CODES.error);
    // Some commands go on to their end after a signal. The script that called them must still stop.
    return await leave(isSignalled() && exitCode === EXIT_CODES.pass ? EXIT_CODES.interrupted : exitCode);
  } catch (error) {
    const isKnown = KNOWN.some((kind) => error instanceof kind);
    if (error !== signal.reason) {
      const text = isKnown && error instanceof Error ? error.message : inspect(error);
      addToJson({ error: text });
      // An error may quote the files of a stranger's run.
      console.error(prefixed('chaos: ', text));
      if (error instanceof BackendUnavailableError && setupAdvice !== undefined)
        console.error(prefixed('chaos: ', setupAdvice));
    }
    return leave(isInterrupted(signal) ? EXIT_CODES.interrupted : EXIT_CODES.error);
  }
}

function watchForInterruptions(): { readonly signal: AbortSignal; readonly isSignalled: () => boolean } {
  const interruption = new AbortController();
  let interruptedAt = 0;
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => {
      if (!interruption.signal.aborted) {
        interruptedAt = performance.now();
        console.error(`${signal}: cleaning up (press again to leave at once)`);
        interruption.abort(new Error('interrupted'));
      } else if (performance.now() - interruptedAt > SAME_SIGNAL_MS) {
        console.error(`again: leaving at once; \`${PROGRAM} clean\` removes what is left`);
        process.exit(EXIT_CODES.interrupted);
      }
    });
  }

  // The reader of our output may leave early (`| head`).
  process.stdout.on('error', () => interruption.abort(new Error('nobody reads the output')));

  // An adapter module may throw in a callback. Node would exit at once with 1, the code of a broken property.
  process.on('uncaughtException', (error) => {
    if (interruption.signal.aborted) return;
    console.error(prefixed('chaos: ', `${inspect(error)}\ncleaning up`));
    addToJson({ error: inspect(error) });
    interruption.abort(new UncaughtError(`uncaught: ${inspect(error)}`));
    // The error may have dropped something that the clean-up waits for. An idle process then ends at once.
    process.exitCode = EXIT_CODES.error;
    setTimeout(() => {
      console.error(`chaos: the clean-up hangs; \`${PROGRAM} clean\` removes what is left`);
      endProcess(EXIT_CODES.error);
    }, CLEAN_UP_LIMIT_MS).unref();
  });

  return { signal: interruption.signal, isSignalled: () => interruptedAt > 0 };
}

async function leave(exitCode: number): Promise<never> {
  await endOutput(exitCode);
  endProcess(exitCode);
}
