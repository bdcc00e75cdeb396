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
