/**
 * The shape of an `aethel` command. Each command module exports its commands, and commands.ts combines them. The
 * argument parser, `--help` and shell completion are generated from that list.
 *
 * A command reads its arguments from a `Call`, prints its result with `say`, and returns its exit code. It throws a
 * CommandError, or a StartError, when it cannot do its work.
 */
import type { NodeClient } from './node-client.ts';

/** One command, from which the parser, `--help` and the completion are generated. */
export interface Command {
  /** its words, for example `key add` */
  readonly name: string;
  /** a few words without a full stop */
  readonly summary: string;
  /** the words after it: `<key> [value]`, `<id...>` */
  readonly args?: string;
  /** flags (`--file <file>`) and description. Read an option that takes a value with `value`, a switch with `has` */
  readonly options?: readonly (readonly [flags: string, text: string])[];
  /** sentences for `--help` */
  readonly help?: string;
  /** whole command lines for `--help` */
  readonly examples?: readonly string[];
  /** it asks a running node, so it takes `--at` and the options for credentials */
  readonly asksNode?: boolean;
  /** `--json` has no meaning for it */
  readonly isPlain?: boolean;
  /**
   * What it does if the reader closes the pipe. By default it finishes, and keeps its exit code. `stop`: it exits with
   * 0 at once, as in `aethel list | head`. `fail`: its output must not be lost.
   */
  readonly onClosedPipe?: 'stop' | 'fail';
  /** Ctrl-C is its normal end, so it then exits with 0 */
  readonly runsUntilStopped?: boolean;
  /** resolves with the exit code when the command is done; undefined: 0 */
  readonly run: (call: Call) => Promise<number | undefined>;
}

/** One run of a command: its arguments and options, and its output. */
export interface Call {
  readonly args: readonly string[];
  readonly isJson: boolean;
  /** the value of `--option <value>`, by its long name; undefined: not given */
  readonly value: (option: string) => string | undefined;
  readonly has: (option: string) => boolean;
  /** the node that the options and the settings name; only for commands with `asksNode` */
  readonly node: () => NodeClient;
  /** Prints the text for people, or the JSON if `--json` is given, followed by a newline. */
  readonly say: (text: string, json: unknown) => void;
  /** Writes exactly these bytes to standard output, and waits while its reader is slow. */
  readonly write: (bytes: string | Uint8Array) => Promise<void>;
  /** Writes a line to standard error. */
  readonly warn: (line: string) => void;
}
