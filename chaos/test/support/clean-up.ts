/** Jest runs no hooks after Ctrl-C. What must not stay behind is therefore removed by a shell that outlives jest. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';

/**
 * Runs the bash script when this process ends in any way, or when the returned function is called.
 *
 * @returns a function that rejects if the script fails
 */
export function deferCleanUp(script: string, ...args: readonly string[]): () => Promise<void> {
  const shell = spawn('bash', ['-c', `cat; ${script}`, 'clean-up', ...args], {
    cwd: '/',
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  const ended = once(shell, 'exit');
  shell.unref();
  return async () => {
    shell.ref();
    shell.stdin.end();
    await ended;
    assert.equal(shell.exitCode, 0, `could not clean up ${args.join(' ')}: ${script}`);
  };
}
