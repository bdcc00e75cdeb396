/**
 * The entry point of the chaos lab's command line. It runs the requested command, handles signals and errors, and ends
 * the process with the right exit code.
 *
 * This is the main file of the folder. Read ./cli.ts next, which parses the arguments, and then ./commands.ts, which
 * performs each command.
 */
import { randomInt } from 'node:crypto';
import { inspect } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import { UsageError } from '../core/util/usage-error.ts';
import { parseCommand } from './cli.ts';
import { BackendUnavailableError } from '../core/cluster.ts';
import { isInterrupted, UncaughtError } from '../core/util/interrupt.ts';
import { addToJson, setUpJsonOutput, flushOutput } from '../core/util/json-output.ts';
import { LAB_COMMAND } from '../core/util/program.ts';
import { performCommand } from './commands.ts';
import { endProcess } from '../core/util/end-process.ts';
import { KeyUnusableError } from '../pack/key.ts';
import { toSafeLine, toSafePrefixedLines } from '../report/text.ts';
import { ResultsUnwritableError, RunUnreadableError } from '../core/run/run-directory.ts';
import { EXIT_CODES } from '../core/verdict.ts';
import { ScenarioUnsupportedError } from '../core/run-context.ts';
import { BadFileError } from '../core/util/files.ts';
import { SilenceWatch } from '../core/util/waits.ts';
import { runWithProcessFallback } from './process-fallback.ts';

/**
 * Two signals within this time count as one, because `npm run` forwards a Ctrl-C that the terminal has already sent to
 * this process.
 */
const DUPLICATE_SIGNAL_WINDOW_MS = 1_000;

/** How long the clean-up may take after an uncaught exception. */
const CLEAN_UP_TIMEOUT_MS = 120_000;

/** A seed is an unsigned 32-bit integer. */
const SEED_RANGE = 0x1_0000_0000;

/** These errors are explained by their message. Any other error is a bug in the lab, and is printed with its stack. */
const EXPECTED_ERROR_CLASSES = [
  UsageError,
  BackendUnavailableError,
  RunUnreadableError,
  ResultsUnwritableError,
  KeyUnusableError,
  BadFileError,
  ScenarioUnsupportedError,
];

export interface MainOptions {
  /** A text that is printed after the error if the machine lacks a container engine or an image. Default: no text. */
  readonly setupAdvice?: string;
}

interface InterruptionWatcher {
  /** Aborted after SIGINT or SIGTERM, after an uncaught exception, and when the standard output is closed. */
  readonly signal: AbortSignal;
  /** Returns whether SIGINT or SIGTERM has caused the abort. */
  readonly wasAbortedByOsSignal: () => boolean;
}

/**
 * Runs the lab's command line, and ends the process with the command's exit code.
 *
 * @example
 * await main(['--default-target', 'target.ts', ...process.argv.slice(2)]);
 */
export async function main(args: readonly string[], { setupAdvice }: MainOptions = {}): Promise<never> {
  // Without this flag, V8 would let the heap grow to four times the live data on a large machine.
  setFlagsFromString('--heap-growing-percent=30');
  setUpJsonOutput(args);
  watchForSilence();
  const { signal, wasAbortedByOsSignal } = watchForInterruptions();

  try {
    const exitCode = await parseAndPerform(args, signal);
    if (signal.reason instanceof UncaughtError) return await flushAndExit(EXIT_CODES.error);

    // Some commands finish successfully despite a signal. The exit code must still make a calling script stop.
    const hasPassedDespiteSignal = wasAbortedByOsSignal() && exitCode === EXIT_CODES.pass;
    return await flushAndExit(hasPassedDespiteSignal ? EXIT_CODES.interrupted : exitCode);
  } catch (error) {
    // If the error is merely the reason of the abort, such as Ctrl-C, it needs no further message.
    if (error !== signal.reason) printCommandError(error, setupAdvice);
    return flushAndExit(isInterrupted(signal) ? EXIT_CODES.interrupted : EXIT_CODES.error);
  }
}

/** Performs the command that the arguments describe, and returns its exit code. */
function parseAndPerform(args: readonly string[], signal: AbortSignal): Promise<number> {
  const command = parseCommand(args, () => randomInt(SEED_RANGE));

  // If Docker is missing, the lab may run the nodes as plain processes instead. It must not do so if the user has
  // chosen where the nodes run (`--cluster`).
  const hasUserChosenBackend = args.some((argument) => argument.startsWith('--cluster'));
  if (hasUserChosenBackend) return performCommand(command, signal);
  return runWithProcessFallback(command, (finalCommand) => performCommand(finalCommand, signal));
}

function printCommandError(error: unknown, setupAdvice: string | undefined): void {
  const isExpected = EXPECTED_ERROR_CLASSES.some((errorClass) => error instanceof errorClass);
  const text = isExpected && error instanceof Error ? error.message : inspect(error);
  addToJson({ error: text });

  // The text may quote files of an untrusted run. Every line is prefixed, so that it cannot pass for other output.
  console.error(toSafePrefixedLines('chaos: ', text));
  if (error instanceof BackendUnavailableError && setupAdvice !== undefined)
    console.error(toSafePrefixedLines('chaos: ', setupAdvice));
}

/** Reports what the command waits for whenever it has printed nothing for a while. Standard output may be data. */
function watchForSilence(): void {
  const watch = new SilenceWatch((line) => console.error(toSafeLine(line)));

  for (const stream of [process.stdout, process.stderr]) {
    const write = stream.write.bind(stream);
    stream.write = (...args: unknown[]): boolean => {
      watch.noteOutput();
      return Reflect.apply(write, stream, args);
    };
  }
}

/** Installs the handlers that make the lab stop and clean up. A second SIGINT or SIGTERM ends the process at once. */
function watchForInterruptions(): InterruptionWatcher {
  const controller = new AbortController();
  // The time of the first SIGINT or SIGTERM, or 0 if no signal has caused an abort.
  let signalledAt = 0;

  for (const signalName of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signalName, () => {
      if (!controller.signal.aborted) {
        signalledAt = performance.now();
        console.error(`${signalName}: cleaning up (press Ctrl-C again to exit immediately)`);
        controller.abort(new Error('interrupted'));
      } else if (performance.now() - signalledAt > DUPLICATE_SIGNAL_WINDOW_MS) {
        // This is a real second signal, and not a duplicate of the first.
        console.error(
          `interrupted again: exiting immediately; run \`${LAB_COMMAND} clean\` to remove what is left`,
        );
        process.exit(EXIT_CODES.interrupted);
      }
    });
  }

  // The program that reads the lab's output may exit early, as in `chaos gate | head`.
  process.stdout.on('error', () => controller.abort(new Error('standard output was closed')));

  // A user's module may throw in a callback. Node would then exit without a clean-up and with the exit code 1, which
  // would wrongly mean that the system under test has failed.
  process.on('uncaughtException', (error) => handleUncaughtException(error, controller));

  return { signal: controller.signal, wasAbortedByOsSignal: () => signalledAt > 0 };
}

/** Reports the exception and starts the clean-up. Exceptions during a clean-up are ignored. */
function handleUncaughtException(error: Error, controller: AbortController): void {
  if (controller.signal.aborted) return;

  console.error(toSafePrefixedLines('chaos: ', `${inspect(error)}\ncleaning up`));
  addToJson({ error: inspect(error) });
  controller.abort(new UncaughtError(`uncaught: ${inspect(error)}`));

  // Because of the exception, the clean-up may wait for something that never happens. If nothing else is pending, Node
  // then exits by itself with this exit code. Otherwise the timer ends the process.
  process.exitCode = EXIT_CODES.error;
  const timer = setTimeout(() => {
    console.error(`chaos: the clean-up timed out; run \`${LAB_COMMAND} clean\` to remove what is left`);
    endProcess(EXIT_CODES.error);
  }, CLEAN_UP_TIMEOUT_MS);
  timer.unref();
}

async function flushAndExit(exitCode: number): Promise<never> {
  await flushOutput(exitCode);
  endProcess(exitCode);
}
