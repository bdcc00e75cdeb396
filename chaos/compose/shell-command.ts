/** Runs a line of the system's shell, and ends it together with the processes that it has started. */
import { spawn, spawnSync } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { addAbortListener, once } from 'node:events';

const OUTPUT_CHARS_MAX = 2_000;
const IS_WINDOWS = process.platform === 'win32';
/** How long Windows gets to deliver the last output of a shell that has ended. */
const WINDOWS_OUTPUT_WAIT_MS = 500;

interface ShellCommandOptions {
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
  /** Kills the command and its children. */
  readonly signal: AbortSignal;
}

interface ShellCommandResult {
  /** null if a signal ended the shell */
  readonly exitCode: number | null;
  /** The last 2,000 characters of both streams. */
  readonly output: string;
}

export async function runShellCommand(
  command: string,
  { cwd, env, signal }: ShellCommandOptions,
): Promise<ShellCommandResult> {
  const shell = spawn(command, {
    cwd,
    env,
    shell: true,
    // The shell leads a process group of its own. On Windows, this option would open a window instead.
    detached: !IS_WINDOWS,
    windowsHide: true,
    stdio: ['ignore', 'pipe', 'pipe'],
  });

  let output = '';
  for (const stream of [shell.stdout, shell.stderr]) {
    stream.on('data', (chunk: Buffer) => (output = (output + String(chunk)).slice(-OUTPUT_CHARS_MAX)));
  }

  shell.on('exit', () => (IS_WINDOWS ? closeOutputSoon(shell) : killProcessGroup(shell)));
  const listener = addAbortListener(signal, () =>
    IS_WINDOWS ? killProcessTree(shell) : killProcessGroup(shell),
  );
  try {
    await once(shell, 'close');
  } finally {
    listener[Symbol.dispose]();
  }
  return { exitCode: shell.exitCode, output };
}

function killProcessGroup({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined) process.kill(-pid, 'SIGKILL');
  } catch {
    // All its processes have ended.
  }
}

/** Windows has no process groups. The id of a shell that has ended may already belong to another process. */
function killProcessTree({ pid, exitCode }: ChildProcess): void {
  if (pid === undefined || exitCode !== null) return;
  spawnSync('taskkill', ['/pid', String(pid), '/t', '/f'], { stdio: 'ignore', windowsHide: true });
}

/** Windows cannot find the processes that an ended shell has left behind, and they may keep its output open. */
function closeOutputSoon({ stdout, stderr }: ChildProcess): void {
  const close = (): void => {
    stdout?.destroy();
    stderr?.destroy();
  };
  setTimeout(close, WINDOWS_OUTPUT_WAIT_MS).unref();
}
