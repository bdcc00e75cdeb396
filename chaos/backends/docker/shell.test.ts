import { spawn } from 'node:child_process';
import { Shell } from './shell.ts';

function started() {
  const bash = spawn('bash', { stdio: ['pipe', 'pipe', 'ignore'] });
  return { bash, shell: new Shell(bash.stdin, bash.stdout) };
}

(process.platform === 'win32' ? describe.skip : describe)('a shell that stays open', () => {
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
    await expect(shell.run(['bash', '-c', 'kill -KILL $PPID'])).rejects.toThrow('the shell has ended');
    await expect(shell.run(['true'])).rejects.toThrow('the shell has ended');
  });
});
