/**
 * The entry point of the `aethel` command line: parses the arguments and runs one command. A failure is reported as one
 * line on standard error and an exit code.
 *
 * This folder holds all commands. Read command.ts next, which describes how a command is defined, and then commands.ts,
 * which lists them. program.ts builds the argument parser, and node-client.ts sends the requests to a running node.
 */
import { CommanderError } from 'commander';
import { getErrorCode, CommandError, EXIT_CODE, getErrorMessage, StartError } from '../errors.ts';
import { exitOnStopSignal } from '../app/signals.ts';
import type { Command } from './command.ts';
import { ENTRY_COMMANDS } from './entry-commands.ts';
import { createParser } from './program.ts';
import { escapeForTerminal } from './terminal.ts';

/**
 * Runs the command that the arguments select, and sets the exit code of the process.
 *
 * @param args The arguments of the process, without the program's name.
 * @param runNode Starts a node, and resolves when the node has stopped.
 */
export async function runCommand(args: readonly string[], runNode: () => Promise<void>): Promise<void> {
  // What to do if the program that reads standard output closes the pipe. This is set as soon as the command is known.
  let closedPipePolicy: Command['onClosedPipe'];
  process.stdout.on('error', (error) => handleStdoutError(error, closedPipePolicy));

  const parser = createParser(await loadCommands(args, runNode), async (command, context) => {
    closedPipePolicy = command.onClosedPipe;
    if (command.runsUntilStopped === true) exitOnStopSignal(EXIT_CODE.ok);

    const exitCode = await command.run(context);
    if (exitCode !== undefined) process.exitCode = exitCode;
  });

  try {
    await parser.parseAsync(args, { from: 'user' });
  } catch (error) {
    // Commander also throws after it has printed the help or the version.
    if (error instanceof CommanderError && error.exitCode === 0) return;

    console.error(escapeForTerminal(process.stderr, `aethel: ${describeFailure(error)}`));
    process.exitCode = getExitCode(error);
  }
}

/** Scripts call the commands for keys in loops, so these commands do not wait for the code of all the others. */
async function loadCommands(
  args: readonly string[],
  runNode: () => Promise<void>,
): Promise<readonly Command[]> {
  if (ENTRY_COMMANDS.some(({ name }) => name === args[0])) return ENTRY_COMMANDS;

  const { createCommands } = await import('./commands.ts');
  return createCommands(runNode);
}

/**
 * Handles a failed write to standard output by exiting with an error. A closed pipe is the exception: the command
 * continues if it has no policy, and exits normally if its policy is `stop`.
 */
function handleStdoutError(error: unknown, closedPipePolicy: Command['onClosedPipe']): void {
  if (getErrorCode(error) === 'EPIPE') {
    if (closedPipePolicy === undefined) return;
    if (closedPipePolicy === 'stop') process.exit(EXIT_CODE.ok);
  }

  console.error(`aethel: cannot write to standard output (${getErrorCode(error)})`);
  // The exit code `store` stands for any file that cannot be used.
  process.exit(EXIT_CODE.store);
}

function describeFailure(error: unknown): string {
  if (!(error instanceof CommanderError)) return getErrorMessage(error);

  // Commander uses this code when a group of commands, such as `key`, is given without a subcommand.
  if (error.code === 'commander.help') return 'a command is missing, see --help';

  const oneLineMessage = error.message
    .replace(/^error: /, '')
    .replaceAll(/\s+/g, ' ')
    .replace(/\.$/, '');
  return `${oneLineMessage}, see --help`;
}

function getExitCode(error: unknown): number {
  // The exit code `config` stands for a wrong argument or setting.
  if (error instanceof CommanderError) return EXIT_CODE.config;
  if (error instanceof CommandError || error instanceof StartError) return error.exitCode;
  // Any other error is assumed to come from a file or the store.
  return EXIT_CODE.store;
}
