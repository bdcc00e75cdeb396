/**
 * Starts and stops the process of one node for `npm run twin` (../twin.ts), the script that runs two nodes on this
 * machine. Each node reads its settings from its own `.env` file.
 */
import { execFile, spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';

export interface NodeProcessOptions {
  /** The root directory of the repository. */
  readonly root: string;
  readonly envFile: string;
  /** Variables that override the inherited environment. The `.env` file overrides both. */
  readonly env: Readonly<Record<string, string>>;
  /** Receives every line that the node writes to standard output or standard error. */
  readonly onLine: (line: string) => void;
}

const IS_WINDOWS = process.platform === 'win32';
/** How long `stop` waits before it sends SIGKILL. A node promises to exit within five seconds of SIGTERM. */
const STOP_TIMEOUT_MS = 6000;

/** The child process of one node. The constructor starts the process. */
export class NodeProcess {
  readonly #process: ChildProcess;
  /** Resolves when the process has ended, with its exit code, its signal or the error that prevented its start. */
  readonly exited: Promise<string>;
  #hasExited = false;

  constructor(options: NodeProcessOptions) {
    const child = spawn(process.execPath, ['node/main.ts'], {
      cwd: options.root,
      env: { ...getInheritedEnvironment(), ...options.env, AETHEL_ENV_FILE: options.envFile },
      // The node gets its own process group, so that Ctrl-C reaches only the script, which then stops both nodes. On
      // Windows, a detached process would open a separate window.
      detached: !IS_WINDOWS,
      windowsHide: true,
      // A node that has an IPC channel stops when the channel closes, so the node cannot outlive the script.
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    this.#process = child;

    this.exited = new Promise((resolve) => {
      const onExit = (exitDescription: string): void => {
        this.#hasExited = true;
        resolve(exitDescription);
      };
      child.once('error', (error) => onExit(error.message));
      child.once('exit', (code, signal) => onExit(code === null ? String(signal) : `exit code ${code}`));
    });

    for (const stream of [child.stdout, child.stderr]) {
      if (stream !== null) createInterface({ input: stream }).on('line', options.onLine);
    }
  }

  get pid(): number | undefined {
    return this.#process.pid;
  }

  get hasExited(): boolean {
    return this.#hasExited;
  }

  /** Stops the node, by force if necessary, and resolves when the process has ended. */
  async stop(): Promise<void> {
    if (this.#hasExited) return;

    if (IS_WINDOWS) {
      // Windows has no SIGTERM, but a node also shuts down when its IPC channel closes.
      if (this.#process.connected) this.#process.disconnect();
    } else {
      this.#process.kill('SIGTERM');
    }

    const killTimer = setTimeout(() => this.#process.kill('SIGKILL'), STOP_TIMEOUT_MS);
    await this.exited;
    clearTimeout(killTimer);
  }

  /**
   * Runs a command of the node's program, such as `keygen`, and waits until the command has finished.
   *
   * @returns What the command has written to standard output.
   * @throws if the command fails. The error's message contains what the command wrote to standard error.
   */
  static async runCommand(
    root: string,
    args: readonly string[],
    env: NodeJS.ProcessEnv = {},
  ): Promise<string> {
    const { stdout } = await promisify(execFile)(process.execPath, ['node/main.ts', ...args], {
      cwd: root,
      env: { ...getInheritedEnvironment(), ...env },
    });
    return stdout;
  }
}

/**
 * Returns this process's environment without the `AETHEL_` variables. The nodes must be configured by their files, and
 * not by settings that happen to be exported in the user's shell.
 */
function getInheritedEnvironment(): NodeJS.ProcessEnv {
  const variables = Object.entries(process.env).filter(([name]) => !name.startsWith('AETHEL_'));
  return Object.fromEntries(variables);
}

/** Thrown if a node exits unexpectedly, or never responds after its start. */
export class NodeEndedError extends Error {
  readonly code = 'node_ended';
}
