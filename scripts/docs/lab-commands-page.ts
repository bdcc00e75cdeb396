/** docs/reference/lab-commands.md: the lab's command line, from the program that parses it. */
import { Help } from 'commander';
import type { Command } from 'commander';
import { EXIT_CODES_HELP, createLabProgram } from '../../chaos/cli/cli.ts';
import { code, page, table } from './markdown.ts';

export function labCommandsPage(): string {
  const { commands } = createLabProgram();
  const overview = commands.map((one) => [`[${code(one.name())}](#${one.name()})`, one.description()]);
  return page("The lab's commands", [
    'Type `npm run chaos --` in a checkout. The [package](../../chaos/README.md) runs as `npx aethel-chaos`,\n' +
      'and always needs `--target`. Without it, a checkout tests the lattice.\n' +
      'A `<run>` is a directory of results, or `latest`.',
    table(['command', 'what it does'], overview),
    `\`\`\`text${EXIT_CODES_HELP}\n\`\`\``,
    ...commands.flatMap(sectionOf),
  ]);
}

function sectionOf(command: Command): readonly string[] {
  const help = new Help();
  const shownOptions = command.options.filter((option) => !option.hidden);
  const rows = shownOptions.map((option) => [code(option.flags), help.optionDescription(option)]);
  const options = rows.length > 0 ? [table(['option', 'meaning'], rows)] : [];
  return [`## ${command.name()}`, code(help.subcommandTerm(command)), ...options];
}
