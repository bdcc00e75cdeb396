/** Makes the argument parser from the table of commands, and gives each command its arguments as a `Call`. */
import { Command as Parser } from 'commander';
import { EXIT } from '../errors.ts';
import { VERSION } from '../version.ts';
import type { Call, Command } from './command.ts';
import { clientOf, TARGET_OPTIONS } from './target.ts';

const JSON_OPTION: readonly [string, string] = ['--json', 'print JSON'];

/** The exit codes, as `--help` and the reference show them. */
export const EXIT_CODES = `Exit codes:
  ${EXIT.ok}    done, or yes
  ${EXIT.crash}    crashed, or a node could not stop within 5 s
  ${EXIT.config}    wrong arguments or settings, or too few file descriptors
  ${EXIT.store}    a file, the store or the identity cannot be used
  ${EXIT.listen}    start: the HTTP port is taken
  ${EXIT.unreachable}    the node does not answer
  ${EXIT.refused}    the node refused
  ${EXIT.no}    the answer is no: no value, not ready, or a check found a problem
  ${EXIT.interrupted}  interrupted by a signal`;

/** @param run runs the command that the arguments name */
export function parserOf(
  commands: readonly Command[],
  run: (command: Command, call: Call) => Promise<void>,
): Parser {
  const top = strict(new Parser('aethel'))
    .description('A node of Aethel Lattice, and the commands to use and operate it.')
    .version(VERSION, '--version')
    .addHelpText('after', `\n${EXIT_CODES}\n\n\`aethel <command> --help\` has details and examples.`);
  const groups = new Map<string, Parser>();
  for (const command of commands) {
    const words = command.name.split(' ');
    const own = words.pop() ?? '';
    const parent = groupOf(words, top, groups);
    if (parent !== top) parent.summary([...parent.commands.map((one) => one.name()), own].join(', '));
    const parser = strict(parent.command(`${own}${command.args === undefined ? '' : ` ${command.args}`}`));
    parser.summary(command.summary).description(sentence(command.summary));
    for (const [flags, text] of optionsOf(command)) parser.option(flags, text);
    const { help, examples = [] } = command;
    if (help !== undefined) parser.addHelpText('after', `\n${help}`);
    if (examples.length > 0)
      parser.addHelpText('after', `\nExamples:\n${examples.map((line) => `  ${line}`).join('\n')}`);
    parser.action(() => run(command, callOf(parser)));
  }
  return top;
}

export function optionsOf(command: Command): NonNullable<Command['options']> {
  const { options = [], asksNode = false, isPlain = false } = command;
  return [...options, ...(asksNode ? TARGET_OPTIONS : []), ...(isPlain ? [] : [JSON_OPTION])];
}

/** The parser of `key` in `key add`. */
function groupOf(words: readonly string[], top: Parser, groups: Map<string, Parser>): Parser {
  let parent = top;
  for (const [i, word] of words.entries()) {
    const name = words.slice(0, i + 1).join(' ');
    const group = groups.get(name) ?? strict(parent.command(word));
    groups.set(name, group);
    parent = group;
  }
  return parent;
}

/** Usage errors are thrown, and main.ts prints them in one line. */
function strict(parser: Parser): Parser {
  return parser
    .exitOverride()
    .configureOutput({ writeErr: () => undefined })
    .allowExcessArguments(false)
    .helpCommand(false);
}

function callOf(parser: Parser): Call {
  const options: Readonly<Record<string, unknown>> = parser.opts();
  const valueOf = (option: string): unknown =>
    options[option.replaceAll(/-(.)/g, (_, letter: string) => letter.toUpperCase())];
  const value = (option: string): string | undefined => {
    const given = valueOf(option);
    return typeof given === 'string' ? given : undefined;
  };
  const isJson = valueOf('json') === true;
  return {
    args: parser.args,
    isJson,
    value,
    has: (option) => valueOf(option) === true,
    node: () => clientOf(value),
    say: (text, json) => console.log(isJson ? JSON.stringify(json, null, 2) : text),
    // main.ts handles the errors of standard output.
    write: (bytes) => new Promise((resolve) => process.stdout.write(bytes, () => resolve())),
    warn: (line) => console.error(`aethel: ${line}`),
  };
}

export function sentence(summary: string): string {
  return `${summary.charAt(0).toUpperCase()}${summary.slice(1)}.`;
}
