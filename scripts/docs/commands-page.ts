/**
 * Generates docs/reference/commands.md, the reference for the `aethel` command. The content comes from the same table
 * of commands as the command's parser and its `--help`.
 */
import type { Command } from '../../node/cli/command.ts';
import { createCommands } from '../../node/cli/commands.ts';
import { EXIT_CODES_HELP, listCommandOptions, toSentence } from '../../node/cli/program.ts';
import { toHeadingAnchor } from './links.ts';
import { formatPage, formatTable } from './markdown.ts';

export function formatCommandsPage(): string {
  // The argument is the function that starts a node. No command runs here, so the function does nothing.
  const commands = createCommands(() => Promise.resolve());
  const overviewRows = commands.map(({ name, summary }) => [
    `[\`${name}\`](#${toHeadingAnchor(name)})`,
    summary,
  ]);

  return formatPage('The `aethel` command', [
    'Run it as `npx aethel` in a checkout, or as `docker compose exec node aethel`.',
    formatTable(['command', 'what it does'], overviewRows),
    `\`\`\`text\n${EXIT_CODES_HELP}\n\`\`\``,
    ...commands.flatMap(formatCommandSection),
  ]);
}

/** Returns the Markdown blocks that document one command. */
function formatCommandSection(command: Command): readonly string[] {
  const { name, args, summary, help, examples = [] } = command;
  const optionRows = listCommandOptions(command).map(([flags, description]) => [`\`${flags}\``, description]);
  const argsSuffix = args === undefined ? '' : ` ${args}`;

  const blocks = [`## ${name}`, `\`aethel ${name}${argsSuffix}\``, toSentence(summary)];
  // Without the escaping, Markdown would treat a placeholder in angle brackets as an HTML tag.
  if (help !== undefined) blocks.push(help.replaceAll('<', '&lt;'));
  if (optionRows.length > 0) blocks.push(formatTable(['option', 'meaning'], optionRows));
  if (examples.length > 0) blocks.push(['```sh', ...examples, '```'].join('\n'));
  return blocks;
}
