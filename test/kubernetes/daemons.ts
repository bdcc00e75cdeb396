/** Programs that run until the test ends. Their settings, data and logs are in one directory. */
import { spawn, type ChildProcess } from 'node:child_process';
import { closeSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { poll } from '../../chaos/core/util/poll.ts';

const BUDGET_MS = 180_000;
const LOG_LINES_SHOWN = 10;

export class Daemons {
  readonly #directory: string;
  readonly #running: { readonly child: ChildProcess; readonly ended: Promise<void> }[] = [];
  #failure: Error | null = null;

  constructor(directory: string) {
    this.#directory = directory;
  }

  at(name: string): string {
    return path.join(this.#directory, name);
  }

  /** @returns the path of the new file. An object is written as JSON. */
  write(name: string, content: string | object): string {
    mkdirSync(path.dirname(this.at(name)), { recursive: true });
    writeFileSync(this.at(name), typeof content === 'string' ? content : JSON.stringify(content));
    return this.at(name);
  }

  start(program: string, flags: Readonly<Record<string, string | number | boolean>>): void {
    const name = path.basename(program);
    const logFile = this.write(`${name}.log`, '');
    const log = openSync(logFile, 'a');
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    const child = spawn('setpriv', ['--pdeathsig', 'KILL', program, ...args], {
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    child.on('error', (error) => {
      this.#failure ??= error;
    });
    const ended = new Promise<void>((resolve) => {
      child.on('close', () => {
        const lastLines = readFileSync(logFile, 'utf8').split('\n').slice(-LOG_LINES_SHOWN);
        this.#failure ??= new Error(`${name} has ended:\n${lastLines.join('\n')}`);
        resolve();
      });
    });
    this.#running.push({ child, ended });
  }

  /** Polls until the claim holds; a rejection means "not yet". Throws if it never does, or if a program ends. */
  async until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    let cause: unknown;
    const ask = async (): Promise<true | null> => {
      if (this.#failure !== null) throw this.#failure;
      try {
        return (await holds()) || null;
      } catch (error) {
        cause = error;
        return null;
      }
    };
    if ((await poll(ask, { everyMs: 500, budgetMs: BUDGET_MS })) === null)
      throw new Error(`not within ${BUDGET_MS / 1000} s: ${what}`, { cause });
  }

  /** Kills them, because nobody needs their data. */
  async end(): Promise<void> {
    for (const { child } of this.#running) child.kill('SIGKILL');
    await Promise.all(this.#running.map(({ ended }) => ended));
  }
}
