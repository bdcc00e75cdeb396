/**
 * A bash that stays open in a container and runs one command after the other. Starting a process through the engine
 * costs a tenth of a second of processor time. On a small machine, that would starve the nodes just when a fault begins
 * or ends.
 */
import { randomUUID } from 'node:crypto';
import { PassThrough } from 'node:stream';
import type { Readable, Writable } from 'node:stream';
import type { Container } from './engine.ts';

export interface Outcome {
  readonly exitCode: number;
  /** both outputs */
  readonly output: string;
}

export class Shell {
  readonly #input: Writable;
  /** printed after the output of each command, before its exit code */
  readonly #marker = randomUUID();
  #text = '';
  #waiting: PromiseWithResolvers<Outcome> | null = null;
  #isClosed = false;

  /** @param input and `output` of a bash that has just started */
  constructor(input: Writable, output: Readable) {
    this.#input = input;
    input.on('error', () => this.#closed());
    output.on('close', () => this.#closed());
    output.setEncoding('utf8').on('data', (text: string) => this.#heard(text));
  }

  /** One at a time. Rejects if the shell ends first, for example with its container. */
  run(command: readonly string[]): Promise<Outcome> {
    if (this.#isClosed) return Promise.reject(new Error('the shell has ended'));
    this.#waiting = Promise.withResolvers();
    const words = command.map((word) => `'${word.replaceAll("'", String.raw`'\''`)}'`);
    this.#input.write(`${words.join(' ')} </dev/null 2>&1; echo "${this.#marker} $?"\n`);
    return this.#waiting.promise;
  }

  /** Ends the shell. A command that still runs is rejected. */
  close(): void {
    this.#input.destroy();
  }

  #heard(text: string): void {
    this.#text += text;
    const [output = '', end] = this.#text.split(`${this.#marker} `);
    if (end?.endsWith('\n') !== true) return;
    this.#text = '';
    this.#waiting?.resolve({ exitCode: Number(end), output });
  }

  #closed(): void {
    this.#isClosed = true;
    this.#waiting?.reject(new Error('the shell has ended'));
  }
}

/** Enough for ten probes a second that get no answer, and few enough for the side container's limit on processes. */
export const SHELLS_MAX = 8;

/**
 * Commands that overlap get a shell each, up to `SHELLS_MAX`; further ones wait. Opening a shell slows the engine down,
 * so without a bound, one slow moment would make ever more commands overlap.
 */
export class ShellPool {
  readonly #open: () => Promise<Shell>;
  readonly #idle: Shell[];
  readonly #waiting: (() => void)[] = [];
  #commands = 0;

  constructor(first: Shell, open: () => Promise<Shell>) {
    [this.#idle, this.#open] = [[first], open];
  }

  /** As `Shell.run`. @param signal if it aborts while the command waits, the command is rejected in its turn */
  async run(command: readonly string[], signal?: AbortSignal): Promise<Outcome> {
    if ((this.#commands += 1) > SHELLS_MAX) await new Promise<void>((go) => void this.#waiting.push(go));
    try {
      signal?.throwIfAborted();
      const shell = this.#idle.pop() ?? (await this.#open());
      const outcome = await shell.run(command);
      this.#idle.push(shell);
      return outcome;
    } finally {
      this.#commands -= 1;
      this.#waiting.shift()?.();
    }
  }
}

export interface Streams {
  readonly input: Writable;
  readonly output: Readable;
}

/** Starts a command in a container that runs. */
export async function attach(container: Container, command: string[]): Promise<Streams> {
  const exec = await container.exec({ Cmd: command, AttachStdin: true, AttachStdout: true });
  const [input, output] = [await exec.start({ hijack: true, stdin: true }), new PassThrough()];
  container.modem.demuxStream(input, output, output);
  input.on('end', () => input.destroy()).on('close', () => output.end());
  return { input: input.on('error', () => undefined), output };
}

/** Starts a bash in a running container. It ends with the container. */
export async function openShell(container: Container): Promise<Shell> {
  const { input, output } = await attach(container, ['bash']);
  return new Shell(input, output);
}
