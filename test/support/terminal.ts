/** One bash in which a test types commands. Variables and the working directory last from one command to the next. */
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { stripVTControlCharacters } from 'node:util';
import { poll } from '../../chaos/core/util/poll.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';

/** Enough for the whole gate on a busy machine. */
export const COMMAND_MS_MAX = 1_800_000;
const SHOWN_CHARACTERS = 8_000;

export class Terminal {
  readonly #directory = newDirectory();
  readonly #shell: ChildProcessWithoutNullStreams;
  readonly #stderr: Promise<string>;
  readonly #commandMsMax: number;
  #typed = 0;
  /** The shell prints one byte for each command that has succeeded. */
  #succeeded = 0;

  /** @param wrapper a program that runs its arguments */
  constructor(
    wrapper: string,
    options: { readonly cwd: string; readonly env: NodeJS.ProcessEnv },
    commandMsMax = COMMAND_MS_MAX,
  ) {
    this.#commandMsMax = commandMsMax;
    this.#shell = spawn(wrapper, ['bash', '--norc', '-euo', 'pipefail'], options);
    this.#shell.stdout.on('data', (bytes: Buffer) => {
      this.#succeeded += bytes.length;
    });
    // `#until` reports a shell that has ended.
    this.#shell.stdin.on('error', () => undefined);
    this.#stderr = text(this.#shell.stderr);
  }

  /** @returns stdout and stderr. @throws if a command fails, which also ends the shell */
  async run(script: string): Promise<string> {
    const log = this.#type(script, (file) => `source ${file}`);
    return this.#until(script, log, async () => this.#succeeded === this.#typed);
  }

  /** Starts a command that runs until Ctrl-C. @returns its output, once `isReady`. @throws if it ends before */
  async start(script: string, isReady: (output: string) => boolean): Promise<string> {
    // With `source`, bash would turn the exit code of an interrupted command into 1.
    const log = this.#type(script, (file) => `set -m; bash -euo pipefail ${file} & job=$!; set +m`);
    return this.#until(script, log, async () => {
      const isRunning = await this.run('kill -0 $job').then(
        () => true,
        () => false,
      );
      return isRunning && isReady(read(log));
    });
  }

  /** Sends Ctrl-C to the command of `start`, and waits until all its processes have ended. */
  async interrupt(): Promise<void> {
    await this.run(`kill -INT -- -$job; wait $job || [ $? = 130 ]
      for _ in {1..600}; do kill -0 -- -$job || break; sleep 0.2; done
      if kill -0 -- -$job; then false; fi`);
  }

  async close(): Promise<void> {
    this.#shell.kill();
    await this.#stderr;
  }

  /** @returns the file that gets the output */
  #type(script: string, lineOf: (redirectedFile: string) => string): string {
    this.#typed += 1;
    const file = path.join(this.#directory, String(this.#typed));
    writeFileSync(file, script);
    writeFileSync(`${file}.log`, '');
    this.#shell.stdin.write(`${lineOf(`'${file}' </dev/null >>'${file}.log' 2>&1`)}\necho\n`);
    return `${file}.log`;
  }

  async #until(script: string, log: string, isDone: () => Promise<boolean>): Promise<string> {
    const outcome = await poll(
      async () => ((await isDone()) ? 'done' : (this.#shell.exitCode ?? this.#shell.signalCode)),
      {
        everyMs: 200,
        budgetMs: this.#commandMsMax,
      },
    );
    if (outcome === 'done') return read(log);
    const reason = outcome === null ? 'timed out' : `ended the shell with exit code ${outcome}`;
    await this.close();
    throw new Error(`${script}\n${reason}\n${read(log).slice(-SHOWN_CHARACTERS)}${await this.#stderr}`);
  }
}

function read(log: string): string {
  return stripVTControlCharacters(readFileSync(log, 'utf8'));
}
