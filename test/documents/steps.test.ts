import { readFileSync } from 'node:fs';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { Terminal } from '../support/terminal.ts';
import { follow, stepsOf } from './steps.ts';
import { needs, POSIX_SHELL } from '../../chaos/test/support/requirements.ts';

const block = (language: string, body: string): string => `\`\`\`${language}\n${body}\n\`\`\`\n`;

needs(POSIX_SHELL).it('saves files, keeps variables, and interrupts a server', async () => {
  const page = [
    block('yaml', '# a/b.yml\nanswer:   (42) $x'),
    block('sh', 'file=a/b.yml'),
    block('sh', `sh -c 'trap "exit 130" INT; tail -f a/b.yml' # until Ctrl-C`),
    block('text', 'answer: (…) $x'),
    block('yaml append', '# a/b.yml\nmore: 1'),
    block('sh', 'grep answer $file && grep more $file'),
    block('sh exit 3', `sh -c 'exit 3'`),
  ];
  await expect(followPage(page.join(''))).resolves.toBeUndefined();
});

needs(POSIX_SHELL).it.each([
  ['a failing command before a good one', block('sh', 'false\ntrue'), /exit code 1/],
  ['a failure in a pipe', block('sh', 'false | cat'), /exit code 1/],
  ['an early exit', block('sh', 'exit 0\nfalse'), /exit code 0/],
  ['a success where it announces a failure', block('sh exit 1', 'true'), /exit code 1/],
  ['other output', block('sh', 'echo FAIL') + block('text', 'PASS'), /did not print\nPASS/],
  ['a server that ends', block('sh', 'echo $((6 * 7)) # Ctrl-C') + block('text', 'ready'), /\n42/],
  ['a server without output', block('sh', 'false # Ctrl-C'), /does not say/],
  ['a block that would be skipped', block('bash', 'false'), /neither a command/],
])('rejects a page with %s', async (_mistake, page, message) => {
  await expect(followPage(page)).rejects.toThrow(message);
});

it('finds the same commands and output in both languages of the README', () => {
  const [english, portuguese] = ['README.md', 'LEIA-ME.md'].map((page) =>
    stepsOf(readFileSync(page, 'utf8').replaceAll(/ +# .*/g, '')).map(({ script, expected }) => [
      script,
      expected,
    ]),
  );
  expect(english?.length).toBeGreaterThan(4);
  expect(portuguese).toEqual(english);
});

async function followPage(markdown: string): Promise<void> {
  const terminal = new Terminal('env', { cwd: newDirectory(), env: process.env });
  try {
    for (const step of stepsOf(markdown)) await follow(step, terminal);
  } finally {
    await terminal.close();
  }
}
