/** Runs one command of `aethel`. A failure is one line on standard error, and an exit code. */
import { CommanderError } from 'commander';
import { codeOf, CommandError, EXIT, messageOf, StartError } from '../errors.ts';
import { exitOnStop } from '../app/signals.ts';
import type { Command } from './command.ts';
import { commandsWith } from './commands.ts';
import { parserOf } from './program.ts';

/**
 * @param words the arguments of the process
 * @param start runs a node until it stops
 */
export async function runCommand(words: readonly string[], start: () => Promise<void>): Promise<void> {
  let onClosedPipe: Command['onClosedPipe'];
  process.stdout.on('error', (error) => {
    if (codeOf(error) === 'EPIPE') {
      if (onClosedPipe === undefined) return;
      if (onClosedPipe === 'stop') process.exit(EXIT.ok);
    }
    console.error(`aethel: cannot write to standard output (${codeOf(error)})`);
    process.exit(EXIT.store);
  });
  const parser = parserOf(commandsWith(start), async (command, call) => {
    onClosedPipe = command.onClosedPipe;
    if (command.runsUntilStopped === true) exitOnStop(EXIT.ok);
    const code = await command.run(call);
    if (code !== undefined) process.exitCode = code;
  });
  try {
    await parser.parseAsync(words, { from: 'user' });
  } catch (error) {
    if (error instanceof CommanderError && error.exitCode === 0) return;
    console.error(`aethel: ${describe(error)}`);
    process.exitCode = exitCodeOf(error);
  }
}

function describe(error: unknown): string {
  if (!(error instanceof CommanderError)) return messageOf(error);
  // Thrown when a command group is given without a subcommand.
  if (error.code === 'commander.help') return 'a command is missing, see --help';
  return `${error.message
    .replace(/^error: /, '')
    .replaceAll(/\s+/g, ' ')
    .replace(/\.$/, '')}, see --help`;
}

/** An error without an exit code of its own is treated as a file error. */
function exitCodeOf(error: unknown): number {
  if (error instanceof CommanderError) return EXIT.config;
  return error instanceof CommandError || error instanceof StartError ? error.exitCode : EXIT.store;
}
