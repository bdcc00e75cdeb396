/**
 * Lists all commands of `aethel`, in the order in which `--help` shows them. To add a command, define it as command.ts
 * describes, and add it here or to one of the imported lists.
 */
import { BACKUP_COMMANDS } from './backup-commands.ts';
import { AUDIT_COMMAND } from './audit-command.ts';
import type { Command } from './command.ts';
import { createCompletionCommand } from './completion.ts';
import { DOCTOR_COMMAND } from './doctor.ts';
import { ENTRY_COMMANDS } from './entry-commands.ts';
import { NODE_COMMANDS } from './node-commands.ts';
import { SET_UP_COMMANDS } from './set-up-commands.ts';
import { WATCH_COMMAND } from './watch-command.ts';

/**
 * Returns the definitions of all commands.
 *
 * @param runNode Starts a node in this process.
 */
export function createCommands(runNode: () => Promise<void>): readonly Command[] {
  const commands: readonly Command[] = [
    {
      name: 'start',
      summary: 'start a node (the default without a command)',
      help:
        'The node is configured by AETHEL_… variables in the environment and in ' +
        'the .env file. See docs/reference/settings.md.',
      // The command has no JSON output, so `run` returns no result.
      isTextOnly: true,
      run: async () => {
        await runNode();
        return undefined;
      },
    },
    ...NODE_COMMANDS,
    DOCTOR_COMMAND,
    ...ENTRY_COMMANDS,
    WATCH_COMMAND,
    ...BACKUP_COMMANDS,
    ...SET_UP_COMMANDS,
    AUDIT_COMMAND,
  ];
  return [...commands, createCompletionCommand(commands)];
}
