/** What the commands print on a real terminal, which `script` provides. */
import { checkProgram, LINUX, needs } from '../../chaos/test/support/requirements.ts';
import { useClosables } from '../../test/support/closables.ts';
import { NodeProcess, runCommand, startedNode } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';

const BUDGET_MS = 120_000;
/** Clears the screen, sets the title, returns to the start of the line, and reverses the text. */
const VALUE = 'a\u001b[2J\u001b]0;title\u0007\u009b31m\rb\u202ec\tação 👩‍💻\nend';
const nodes = useClosables<NodeProcess>();

needs(LINUX, checkProgram('script')).it(
  'shows the control characters of a value as text on a terminal, and passes them to a pipe',
  async () => {
    const { env, url } = await startedNode(nodes);
    await talk(keyUrl(url, 'text'), 'PUT', { value: VALUE });
    await talk(keyUrl(url, 'bytes'), 'PUT', { value: Buffer.from(VALUE).toString('base64') });

    const runOnTerminal = async (args: string): Promise<string> => {
      const command = new NodeProcess();
      nodes.push(command);
      const script = `NODE=$1 MAIN=$2 exec script -qec '"$NODE" "$MAIN" ${args}' /dev/null`;
      command.start(env, [], ['sh', '-c', script, 'sh']);
      await command.says('\n', BUDGET_MS);
      expect(await command.ended(BUDGET_MS)).toBe(0);
      return command.output.replaceAll('\r\n', '\n');
    };

    const escaped = 'a\\u001b[2J\\u001b]0;title\\u0007\\u009b31m\\u000db\\u202ec\tação 👩‍💻\nend\n';
    expect(await runOnTerminal('get text')).toBe(escaped);
    expect(await runOnTerminal('get bytes --as base64')).toBe(escaped);
    for (const args of ['get text --json', 'get text --as json', 'list --json --prefix text']) {
      const output = await runOnTerminal(args);
      expect(output).toContain('\\u009b31m');
      expect(output).not.toContain('\u202e');
    }
    expect(await runCommand(env, 'get', 'text')).toBe(VALUE);
  },
  BUDGET_MS,
);
