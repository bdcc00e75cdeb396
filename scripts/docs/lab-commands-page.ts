/**
 * Generates docs/reference/lab-commands.md, the command-line reference of the chaos lab (our fault-injection tool). The
 * commands and options are read from the lab's own parser, which uses the `commander` library.
 */
import { Help } from 'commander';
import type { Command } from 'commander';
import { EXIT_CODES_HELP, createLabProgram } from '../../chaos/cli/cli.ts';
import { formatInlineCode, formatPage, formatTable } from './markdown.ts';

export function formatLabCommandsPage(): string {
  const { commands } = createLabProgram();
  const overviewRows = commands.map((command) => {
    const link = `[${formatInlineCode(command.name())}](#${command.name()})`;
    return [link, command.description()];
  });

  // "The lattice" in this text is the product's name for our key-value cluster.
  return formatPage("The lab's commands", [
    'Type `npm run chaos --` in a checkout. The [package](../../chaos/README.md) runs as `npx aethel-chaos`,\n' +
      'and always needs `--target`. Without `--target`, a checkout tests the lattice.\n' +
      'A `<run>` is a directory of results, or `latest`.',
    formatTable(['command', 'what it does'], overviewRows),
    // A Markdown code block with the exit codes. `EXIT_CODES_HELP` begins with a line break.
    `\`\`\`text${EXIT_CODES_HELP}\n\`\`\``,
    ...commands.flatMap(formatCommandSection),
  ]);
}

/** Returns the Markdown blocks that document one command: a heading, the usage, and a table of options. */
function formatCommandSection(command: Command): readonly string[] {
  const help = new Help();
  const visibleOptions = command.options.filter((option) => !option.hidden);
  const optionRows = visibleOptions.map((option) => [
    formatInlineCode(option.flags),
    help.optionDescription(option),
  ]);
  const usage = help.subcommandTerm(command);

  const blocks = [`## ${command.name()}`, formatInlineCode(usage)];
  if (optionRows.length > 0) blocks.push(formatTable(['option', 'meaning'], optionRows));
  return blocks;
}
