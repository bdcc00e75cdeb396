/**
 * Runs commands in a container through bash processes that stay open. The chaos lab uses this for its frequent
 * commands, such as loading firewall rules and probing ports.
 *
 * Starting each command through the Docker engine would cost a tenth of a second of CPU time. On a small machine, that
 * would starve the nodes just when a fault begins or ends.
 */
import { randomUUID } from 'node:crypto';
import { PassThrough } from 'node:stream';
import type { Readable, Writable } from 'node:stream';
import type { Container } from './engine.ts';

export interface ShellResult {
  readonly exitCode: number;
  /** What the command wrote to its standard output and its standard error. */
  readonly output: string;
}

/** The standard input and the standard output of a process in a container. */
export interface ProcessStreams {
  readonly input: Writable;
  readonly output: Readable;
}

/** One bash process, which runs one command at a time. */
export class Shell {
  readonly #input: Writable;
  /** Marks the end of a command's output. After each command, the shell prints this marker and the exit code. */
  readonly #endMarker = randomUUID();
  /** The output of the current command that has arrived so far. */
  #receivedText = '';
  #pendingResult: PromiseWithResolvers<ShellResult> | null = null;
  #isClosed = false;

  /** Takes the standard input and the standard output of a bash process that has just started. */
  constructor(input: Writable, output: Readable) {
    this.#input = input;
    input.on('error', () => this.#handleClose());
    output.on('close', () => this.#handleClose());
    output.setEncoding('utf8').on('data', (text: string) => this.#handleOutput(text));
  }

  /**
   * Runs a command. The caller must wait for the result before it runs the next command. The promise rejects if the
   * shell ends first, for example because its container stops.
   */
  run(command: readonly string[]): Promise<ShellResult> {
    if (this.#isClosed)
      return Promise.reject(
        new Error("the lab's shell in the container has exited, probably because the container stopped"),
      );

    this.#pendingResult = Promise.withResolvers();
    const commandLine = command.map(quoteForShell).join(' ');
    this.#input.write(`${commandLine} </dev/null 2>&1; echo "${this.#endMarker} $?"\n`);
    return this.#pendingResult.promise;
  }

  /** Ends the shell. The promise of a command that is still running rejects. */
  close(): void {
    this.#input.destroy();
  }

  #handleOutput(text: string): void {
    this.#receivedText += text;
    const [output = '', exitCodeLine] = this.#receivedText.split(`${this.#endMarker} `);
    const isComplete = exitCodeLine !== undefined && exitCodeLine.endsWith('\n');
    if (!isComplete) return;

    this.#receivedText = '';
    this.#pendingResult?.resolve({ exitCode: Number(exitCodeLine), output });
  }

  #handleClose(): void {
    this.#isClosed = true;
    this.#pendingResult?.reject(
      new Error("the lab's shell in the container has exited, probably because the container stopped"),
    );
  }
}

/**
 * The largest number of shells in a pool. It is high enough to send ten probes a second even if every probe times out.
 * It is also low enough for the process limit of the helper container in which the shells run (./sidecar.ts).
 */
export const MAX_SHELLS = 8;

/**
 * Runs concurrent commands, each in its own shell. When `MAX_SHELLS` commands are running, further commands wait.
 *
 * Without that limit, one slow moment could feed on itself: commands overlap, so more shells are opened, which slows
 * the container engine down, so even more commands overlap.
 */
export class ShellPool {
  readonly #openShell: () => Promise<Shell>;
  readonly #idleShells: Shell[];
  /** For each waiting command, in order of arrival, the function that lets the command continue. */
  readonly #waitQueue: (() => void)[] = [];
  /** The number of commands that are running or waiting. */
  #commandCount = 0;

  constructor(firstShell: Shell, openAnotherShell: () => Promise<Shell>) {
    this.#idleShells = [firstShell];
    this.#openShell = openAnotherShell;
  }

  /**
   * Runs a command as soon as a shell is available.
   *
   * @param signal If the signal is aborted while the command waits, the promise rejects when the command's turn comes.
   */
  async run(command: readonly string[], signal?: AbortSignal): Promise<ShellResult> {
    this.#commandCount += 1;
    if (this.#commandCount > MAX_SHELLS) {
      await new Promise<void>((resolve) => {
        this.#waitQueue.push(resolve);
      });
    }

    try {
      signal?.throwIfAborted();
      const shell = this.#idleShells.pop() ?? (await this.#openShell());
      const result = await shell.run(command);
      // A shell whose command was rejected has ended, so only a shell that reaches this line is reused.
      this.#idleShells.push(shell);
      return result;
    } finally {
      this.#commandCount -= 1;
      const resumeNextCommand = this.#waitQueue.shift();
      resumeNextCommand?.();
    }
  }
}

/** Starts a command in a running container, and returns the streams of the new process. */
export async function startAttachedProcess(container: Container, command: string[]): Promise<ProcessStreams> {
  const execution = await container.exec({ Cmd: command, AttachStdin: true, AttachStdout: true });

  // The engine provides one connection for both directions. The input is written to it directly, and the output arrives
  // in frames that must be unpacked.
  const connection = await execution.start({ hijack: true, stdin: true });
  const output = new PassThrough();
  container.modem.demuxStream(connection, output, output);

  connection.on('end', () => connection.destroy());
  connection.on('close', () => output.end());
  // An error event without a listener would crash the process. The `close` event that follows ends the output.
  connection.on('error', () => undefined);
  return { input: connection, output };
}

/** Starts a shell in a running container. The shell ends when the container stops. */
export async function openShell(container: Container): Promise<Shell> {
  const { input, output } = await startAttachedProcess(container, ['bash']);
  return new Shell(input, output);
}

function quoteForShell(word: string): string {
  // Single quotes cannot contain a single quote, so '\'' closes the quotes, adds an escaped quote, and reopens them.
  const escapedWord = word.replaceAll("'", String.raw`'\''`);
  return `'${escapedWord}'`;
}
