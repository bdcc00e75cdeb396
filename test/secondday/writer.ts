/**
 * Clients that write all the time, whatever happens to the replicas, and remember what was acknowledged: every key is
 * written once, so what was acknowledged is what must be read. A write without an answer, or with another one, promises
 * nothing.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { poll } from '../../chaos/core/util/poll.ts';
import { keyUrl, talk, TIMEOUT_MS } from '../support/talk.ts';

export type Quorum = '1' | 'majority' | 'zones:2';

interface WriterOptions {
  /** sent with every write; default none */
  readonly headers?: Readonly<Record<string, string>>;
  /** begins its keys, so it must differ from that of other writers; default: the quorum */
  readonly name?: string;
  /** pause between two writes; default 25 */
  readonly betweenMs?: number;
  /** how long a node waits for the quorum; default 2000 */
  readonly quorumWaitMs?: number;
}

export interface Attempt {
  /** when it ended, by `performance.now()` */
  readonly atMs: number;
  /** why it was not acknowledged; null: it was */
  readonly failure: string | null;
}

const WRITES_BUDGET_MS = 60_000;
const FRESH_WRITES = 10;
/** The client waits as long as `talk` does, or a little longer than the node waits for the quorum. */
const ANSWER_MARGIN_MS = 500;

export class Writer {
  /** what the cluster wants from clients; '': nothing */
  token = '';
  readonly #urls: () => readonly string[];
  readonly #quorum: Quorum;
  readonly #options: Required<WriterOptions>;
  readonly #attempts: Attempt[] = [];
  readonly #acknowledged = new Map<string, string>();
  #isRunning = false;
  #done: Promise<void> = Promise.resolve();
  #next = 0;

  /** @param urls where replicas may be, or a function if that changes; most may refuse the connection */
  constructor(
    urls: readonly string[] | (() => readonly string[]),
    quorum: Quorum,
    options: WriterOptions = {},
  ) {
    this.#urls = typeof urls === 'function' ? urls : () => urls;
    this.#quorum = quorum;
    this.#options = { name: quorum, betweenMs: 25, quorumWaitMs: 2_000, headers: {}, ...options };
  }

  /** why writes were not acknowledged */
  get failures(): readonly string[] {
    return this.#attempts.flatMap(({ failure }) => failure ?? []);
  }

  get attempts(): readonly Attempt[] {
    return this.#attempts;
  }

  get acknowledged(): ReadonlyMap<string, string> {
    return this.#acknowledged;
  }

  /** with which the cluster takes writes and operator calls */
  get headers(): Readonly<Record<string, string>> {
    return this.token === '' ? {} : { Authorization: `Bearer ${this.token}` };
  }

  start(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#done = this.#run();
  }

  /** Resolves when no write is under way. */
  async pause(): Promise<void> {
    this.#isRunning = false;
    await this.#done;
  }

  async #run(): Promise<void> {
    while (this.#isRunning) {
      this.#next += 1;
      const key = `${this.#options.name}/${this.#next}`;
      const value = `${key} at ${Date.now()}`;
      const failure = await this.#write(key, value);
      if (failure === null) this.#acknowledged.set(key, value);
      this.#attempts.push({ atMs: performance.now(), failure });
      await sleep(this.#options.betweenMs);
    }
  }

  /** To the first replica that can be reached, from any place in the range on. */
  async #write(key: string, value: string): Promise<Attempt['failure']> {
    const urls = this.#urls();
    const from = Math.floor(Math.random() * urls.length);
    const query = `?w=${this.#quorum}&timeout_ms=${this.#options.quorumWaitMs}`;
    const waitMs = Math.max(TIMEOUT_MS, this.#options.quorumWaitMs + ANSWER_MARGIN_MS);
    for (let i = 0; i < urls.length; i += 1) {
      const url = urls[(from + i) % urls.length] ?? '';
      try {
        const { status, body } = await talk(
          `${keyUrl(url, key)}${query}`,
          'PUT',
          { value },
          { ...this.headers, ...this.#options.headers },
          waitMs,
        );
        return status === 200 || status === 201 ? null : `${status} ${String(body['detail'])}`;
      } catch (error) {
        // Only who certainly did not get it is passed over: a second replica may write it again.
        if (!isRefused(error)) return String((error instanceof Error && error.cause) || error);
      }
    }
    return 'connection refused';
  }
}

/** @returns null once each writer has had some more writes acknowledged, else how many there were */
export async function freshWrites(writers: readonly Writer[], signal: AbortSignal): Promise<string | null> {
  const before = writers.map(({ acknowledged }) => acknowledged.size);
  const come = await poll(
    async () => {
      const isEach = writers.every(
        ({ acknowledged }, i) => acknowledged.size >= (before[i] ?? 0) + FRESH_WRITES,
      );
      return isEach ? true : null;
    },
    { everyMs: 50, budgetMs: WRITES_BUDGET_MS, signal },
  );
  const told = writers.map(({ acknowledged }, i) => acknowledged.size - (before[i] ?? 0));
  return come === null ? `${told.join(' and ')} in ${WRITES_BUDGET_MS / 1000} s` : null;
}

function isRefused(error: unknown): boolean {
  const cause = error instanceof Error ? error.cause : null;
  return cause instanceof Error && 'code' in cause && cause.code === 'ECONNREFUSED';
}
