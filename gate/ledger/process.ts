/** One process of the ledger on this machine. The lab knows it only by its command line and its HTTP API. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { z } from 'zod';
import { type Death, NodeStartError } from 'aethel-chaos/plugin';
import { getLogTail } from '../util/errors.ts';
import { parseJsonOrText } from '../util/json.ts';
import { poll } from '../util/poll.ts';
import type { Placed } from './layout.ts';
import type { Answer, Transfer } from './ops.ts';
import type { ClockRequest, ClockResponse } from './shifted-clock.ts';

export interface ProcessOptions extends Placed {
  readonly port: number;
  readonly token: string;
  /** of Node */
  readonly args: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly logFile: string;
  /**
   * Linux may give each session the same share of the processor as all containers together. Four starting processes
   * would then starve the nodes that they wait for.
   */
  readonly hasLowPriority: boolean;
  readonly died?: ((death: Death) => void) | undefined;
}

/** `receipt`: of a final outcome */
export type Told = Answer & { readonly receipt?: object };

/** The answer of `GET /accounts`. */
const Report = z.object({
  status: z.string(),
  is_consistent: z.boolean(),
  sites: z.array(z.object({ name: z.string(), sequence: z.number(), hash: z.string(), frozen: z.boolean() })),
  accounts: z.array(
    z.object({ name: z.string(), balance: z.number(), shares: z.record(z.string(), z.number()) }),
  ),
});
export type Report = z.infer<typeof Report>;

/** Release 2.0 has only `final_at`. */
const final = {
  accepted_at: z.string().optional(),
  final_at: z.string(),
  receipt: z.looseObject({ payload: z.string() }),
};
const Answers = z.object({
  transfers: z.array(
    z.union([
      z.object({ outcome: z.literal('settled'), ...final }),
      z.object({ reason: z.enum(['no-funds', 'funds-unreachable', 'expired']), ...final }),
      z.object({ outcome: z.enum(['pending', 'id-reused', 'archived']) }),
      // Another process may have taken an earlier try, so a payer of the lab repeats a transfer that one finds invalid.
      z.object({ outcome: z.literal('invalid').transform(() => 'pending' as const) }),
    ]),
  ),
});

const SHIFTED_CLOCK = new URL('./shifted-clock.ts', import.meta.url).href;
/** At this nice value, four sessions weigh about as much as one. */
const LOW_PRIORITY = '5';
const START = { everyMs: 100, budgetMs: 60_000 };
const ANSWER_LIMIT_MS = 5_000;

export class LedgerProcess {
  readonly name: string;
  readonly site: string;
  readonly url: string;
  readonly options: ProcessOptions;
  #child: ChildProcess | null = null;
  #clockOffsetMs = 0;

  constructor(options: ProcessOptions) {
    [this.name, this.site, this.options] = [options.name, options.site, options];
    this.url = `http://127.0.0.1:${options.port}`;
  }

  /** null: it does not run */
  get pid(): number | null {
    return this.#child?.pid ?? null;
  }

  get log(): string {
    return readFileSync(this.options.logFile, 'utf8');
  }

  /** Resolves when the process exists. Thaws a frozen one. */
  async start(): Promise<void> {
    if (this.#child !== null) {
      // Windows has no SIGCONT, and no frozen processes.
      if (process.platform !== 'win32') this.#child.kill('SIGCONT');
      return;
    }
    const { args, env, logFile, died } = this.options;
    // A terminal's Ctrl-C reaches only the lab, and the IPC channel ends the process if the lab dies.
    const child = spawn(process.execPath, ['--import', SHIFTED_CLOCK, ...args], {
      env: { ...env, AETHEL_LAB_CLOCK_OFFSET_MS: String(this.#clockOffsetMs) },
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    });
    // The lab writes the log, so that `limitFileSize` does not affect it.
    appendFileSync(logFile, '');
    for (const output of [child.stdout, child.stderr])
      output?.on('data', (chunk: Buffer) => appendFileSync(logFile, chunk));
    this.#child = child.on('close', (exitCode) => {
      if (this.#child !== child) return;
      this.#child = null;
      died?.({ node: this.name, exitCode, said: getLogTail(this.log) });
    });
    await once(child, 'spawn');
    // Other systems have no such file, and need none.
    if (this.options.hasLowPriority)
      await writeFile(`/proc/${child.pid}/autogroup`, LOW_PRIORITY, { flag: 'r+' }).catch(() => undefined);
  }

  /** @throws NodeStartError, or the signal's reason */
  async untilServing(signal?: AbortSignal): Promise<void> {
    const state = async (): Promise<string | null> => {
      if (this.#child === null) return 'it ended';
      return (await this.report())?.status === 'serving' ? 'serving' : null;
    };
    const seen = (await poll(state, { ...START, ...(signal && { signal }) })) ?? 'it does not serve';
    if (seen !== 'serving') throw new NodeStartError(this.name, seen, this.log);
  }

  /** Waits until the process responds with any status, has ended, or has had its time to start. */
  async waitUntilResponding(): Promise<void> {
    await poll(async () => this.#child === null || (await this.ask('/health')) !== '' || null, START);
  }

  /**
   * Shifts the wall clock of the process against that of the machine, also for its later starts.
   * @returns the time that the process then reads, in ms since the epoch; NaN if it does not respond
   */
  async shiftClock(offsetMs: number): Promise<number> {
    this.#clockOffsetMs = offsetMs;
    if (this.#child === null) return NaN;

    const responded = once(this.#child, 'message', { signal: AbortSignal.timeout(START.budgetMs) });
    this.#child.send({ clockOffsetMs: offsetMs } satisfies ClockRequest, () => undefined);
    return responded.then(
      ([response]) => (response as ClockResponse).nowMs,
      () => NaN,
    );
  }

  /**
   * With a limit of 0, the kernel refuses every write of the running process to a file, as on a full disk. The error is
   * EFBIG instead of ENOSPC, but it needs no root. Only Linux can do this.
   * @returns the limit that the kernel then reports; '' if the process does not run
   */
  async limitFileSize(bytes: number | 'unlimited'): Promise<string> {
    if (this.pid === null) return '';
    const runPrlimit = (...args: readonly string[]) =>
      promisify(execFile)('prlimit', ['--pid', String(this.pid), ...args]).catch(() => ({ stdout: '' }));
    await runPrlimit(`--fsize=${bytes}:`);
    const { stdout } = await runPrlimit('--fsize', '--noheadings', '--output', 'SOFT');
    return stdout.trim();
  }

  /** SIGKILL. Idempotent. */
  async kill(): Promise<void> {
    const child = this.#child;
    this.#child = null;
    if (child?.kill('SIGKILL') === true) await once(child, 'close');
  }

  /** Never throws: without an answer, all are pending. @param waitMs how long the site may wait for the outcomes */
  async pay(transfers: readonly Transfer[], waitMs: number): Promise<readonly Told[]> {
    const body = transfers.map(({ id, from, to, amount }) => ({ id, from, to, amount }));
    const answer = Answers.safeParse(
      parseJsonOrText(await this.ask(`/transfers?wait_ms=${waitMs}`, body, waitMs)),
    ).data;
    return (answer?.transfers ?? body.map(() => ({ outcome: 'pending' }) as const)).map((one) => {
      if (!('receipt' in one)) return one;
      const { receipt, accepted_at: acceptedAt = one.final_at } = one;
      return {
        outcome: 'reason' in one ? one.reason : one.outcome,
        entry: Number(Reflect.get(Object(parseJsonOrText(receipt.payload)), 'sequence')),
        hash: hash('sha256', receipt.payload).slice(0, 8),
        finalMs: Date.parse(acceptedAt),
        receipt,
      };
    });
  }

  /** @returns null if it does not answer, or has not started */
  async report(): Promise<Report | null> {
    return Report.safeParse(parseJsonOrText(await this.ask('/accounts'))).data ?? null;
  }

  /** @returns the text of the answer, whatever its status; '': there is none */
  async ask(target: string, body?: object, waitMs = 0): Promise<string> {
    const headers = { Authorization: `Bearer ${this.options.token}`, 'Content-Type': 'application/json' };
    const init = { headers, signal: AbortSignal.timeout(waitMs + ANSWER_LIMIT_MS) };
    return fetch(
      this.url + target,
      body === undefined ? init : { ...init, method: 'POST', body: JSON.stringify(body) },
    )
      .then((response) => response.text())
      .catch(() => '');
  }
}
