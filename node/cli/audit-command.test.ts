import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { AUDIT_COMMAND } from './audit-command.ts';
import type { CommandContext } from './command.ts';

it('does not call a copy genuine that does not exist', async () => {
  await expect(printed(join(newDirectory(), 'typo.jsonl'))).rejects.toThrow('cannot be read (ENOENT)');
});

it('shows the terminal escapes in a copy instead of sending them to the terminal', async () => {
  const file = join(newDirectory(), 'copy.jsonl');
  writeFileSync(file, '2 lines, all genuine\n\u001b[8m\r\u009b\n');
  expect(await printed(file)).toBe('2 lines, all genuine\n\\u001b[8m\\u000d\\u009b\n');
});

async function printed(file: string): Promise<string> {
  let text = '';
  const call: Partial<CommandContext> = {
    args: [file],
    write: async (part) => {
      text += String(part);
    },
    getOption: () => undefined,
    warn: () => undefined,
  };
  await AUDIT_COMMAND.run(call as CommandContext);
  return text;
}
