/**
 * Defines what a command of the `aethel` command line looks like. Each command module exports such definitions, and
 * commands.ts collects them into one list. The argument parser, `--help` and shell completion are generated from that
 * list.
 *
 * A command reads its arguments from a `CommandContext`, prints its result with `printResult`, and returns its exit
 * code. It throws a CommandError or a StartError when it cannot do its work.
 */
import type { NodeClient } from './node-client.ts';

/** The definition of one command. */
export interface Command {
  /** The words that select the command, for example `key add`. */
  readonly name: string;
  /** A short description for `--help`, without a full stop. */
  readonly summary: string;
  /** The positional arguments in the syntax of the commander package, for example `<key> [value]` or `<id...>`. */
  readonly args?: string;
  /** The flags of each option, for example `--file <file>`, and its description for `--help`. */
  readonly options?: readonly (readonly [flags: string, description: string])[];
  /** Further sentences for `--help`. */
  readonly help?: string;
  /** Complete command lines that `--help` shows as examples. */
  readonly examples?: readonly string[];
  /** True if the command sends requests to a running node. It then accepts `--at` and the options for credentials. */
  readonly needsNode?: boolean;
  /** True if the command has no JSON output, and therefore does not accept `--json`. */
  readonly isTextOnly?: boolean;
  /**
   * What happens if the program that reads standard output closes the pipe. By default, the command finishes its work
   * and keeps its exit code.
   *
   * - `stop`: The command exits with 0 at once, as in `aethel list | head`.
   * - `fail`: The command exits with an error, because its output must not be lost.
   */
  readonly onClosedPipe?: 'stop' | 'fail';
  /** True if Ctrl-C is the normal way to end the command, which then exits with 0. */
  readonly runsUntilStopped?: boolean;
  /** Runs the command, and resolves with the exit code. Undefined means 0. */
  readonly run: (context: CommandContext) => Promise<number | undefined>;
}

/** Gives a running command its arguments and options, and the functions with which it prints. */
export interface CommandContext {
  /** The positional arguments. */
  readonly args: readonly string[];
  /** True if `--json` was given. */
  readonly isJson: boolean;
  /** Returns the value of an option such as `--file <file>`, by its long name, or undefined if it was not given. */
  readonly getOption: (option: string) => string | undefined;
  /** Returns whether an option without a value, such as `--replace`, was given. */
  readonly hasFlag: (option: string) => boolean;
  /** Creates a client for the node that the options or the settings select. It requires `needsNode` in the command. */
  readonly createClient: () => NodeClient;
  /** Prints `json` if `--json` was given, and `text` otherwise, followed by a newline. */
  readonly printResult: (text: string, json: unknown) => void;
  /** Writes to standard output, and resolves when that is done. Only for a terminal are control characters escaped. */
  readonly write: (bytes: string | Uint8Array) => Promise<void>;
  /** Writes a line to standard error. */
  readonly warn: (line: string) => void;
}
