/**
 * All commands of `aethel`, in the order of `--help`. To add one, describe it in a list like those imported here
 * (command.ts says how), and add the list.
 */
import { BACKUP_COMMANDS } from './backup-commands.ts';
import { AUDIT_COMMAND } from './audit-command.ts';
import type { Command } from './command.ts';
import { completionCommand } from './completion.ts';
import { DOCTOR } from './doctor.ts';
import { ENTRY_COMMANDS } from './entries.ts';
import { NODE_COMMANDS } from './node-commands.ts';
import { SET_UP_COMMANDS } from './set-up-commands.ts';
import { WATCH_COMMAND } from './watch-command.ts';

/** @param start runs a node until it stops */
export function commandsWith(start: () => Promise<void>): readonly Command[] {
  const commands: readonly Command[] = [
    {
      name: 'start',
      summary: 'start a node (the default without a command)',
      help: 'The node is configured by AETHEL_… in the environment and the .env file, see docs/reference/settings.md.',
      isPlain: true,
      run: async () => {
        await start();
        return undefined;
      },
    },
    ...NODE_COMMANDS,
    DOCTOR,
    ...ENTRY_COMMANDS,
    WATCH_COMMAND,
    ...BACKUP_COMMANDS,
    ...SET_UP_COMMANDS,
    AUDIT_COMMAND,
  ];
  return [...commands, completionCommand(commands)];
}
