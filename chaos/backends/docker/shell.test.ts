import { spawn } from 'node:child_process';
import { Shell, ShellPool, MAX_SHELLS } from './shell.ts';
import { needs, POSIX_SHELL } from '../../test/support/requirements.ts';

function started() {
  const bash = spawn('bash', { stdio: ['pipe', 'pipe', 'ignore'] });
  return { bash, shell: new Shell(bash.stdin, bash.stdout) };
}

needs(POSIX_SHELL).describe('a shell that stays open', () => {
  it('passes every word as it is, and tells both outputs and the exit code of each command', async () => {
    const { bash, shell } = started();
    const word = `it's "$HOME" \`id\`;\n\\ é`;
    expect(await shell.run(['printf', '%s', word])).toEqual({ exitCode: 0, output: word });
    const failing = await shell.run(['bash', '-c', 'cat; echo no >&2; exit 7']);
    expect(failing).toEqual({ exitCode: 7, output: 'no\n' });
    bash.stdin.end();
  });

  it('rejects the running command and all later ones when it ends', async () => {
    const { shell } = started();
    await expect(shell.run(['bash', '-c', 'kill -KILL $PPID'])).rejects.toThrow(
      'shell in the container has exited',
    );
    await expect(shell.run(['true'])).rejects.toThrow('shell in the container has exited');
  });

  it('is one of only a few in a pool, which leaves out the commands that were given up while they waited', async () => {
    const opened: ReturnType<typeof started>[] = [];
    const open = async (): Promise<Shell> => {
      const one = started();
      opened.push(one);
      return one.shell;
    };
    const pool = new ShellPool(await open(), open);
    const impatient = new AbortController();
    const numbers = Array.from({ length: 5 * MAX_SHELLS }, (_, i) => i);
    const outputs = numbers.map((i) =>
      pool.run(['printf', String(i)], i % 2 === 0 ? impatient.signal : undefined).then(
        ({ output }) => output,
        () => 'left out',
      ),
    );
    impatient.abort();
    const said = await Promise.all(outputs);
    for (const { bash } of opened) bash.stdin.end();
    expect(opened).toHaveLength(MAX_SHELLS);
    expect(said).toEqual(numbers.map((i) => (i >= MAX_SHELLS && i % 2 === 0 ? 'left out' : String(i))));
  });
});
