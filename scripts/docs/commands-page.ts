/** docs/reference/commands.md: the `aethel` command, from the table that also makes its parser and `--help`. */
import type { Command } from '../../node/cli/command.ts';
import { commandsWith } from '../../node/cli/commands.ts';
import { EXIT_CODES, optionsOf, sentence } from '../../node/cli/program.ts';
import { anchorOf } from './links.ts';
import { page, table } from './markdown.ts';

export function commandsPage(): string {
  const commands = commandsWith(() => Promise.resolve());
  const overview = commands.map(({ name, summary }) => [`[\`${name}\`](#${anchorOf(name)})`, summary]);
  return page('The `aethel` command', [
    'Run it as `npx aethel` in a checkout, or as `docker compose exec node aethel`.',
    table(['command', 'what it does'], overview),
    `\`\`\`text\n${EXIT_CODES}\n\`\`\``,
    ...commands.flatMap(sectionOf),
  ]);
}

function sectionOf(command: Command): readonly string[] {
  const { name, args, summary, help, examples = [] } = command;
  const options = optionsOf(command).map(([flags, text]) => [`\`${flags}\``, text]);
  return [
    `## ${name}`,
    `\`aethel ${name}${args === undefined ? '' : ` ${args}`}\``,
    sentence(summary),
    ...(help === undefined ? [] : [help.replaceAll('<', '&lt;')]),
    ...(options.length === 0 ? [] : [table(['option', 'meaning'], options)]),
    ...(examples.length === 0 ? [] : [['```sh', ...examples, '```'].join('\n')]),
  ];
}
