/**
 * Clients that write all the time, whatever happens to the replicas, and remember what was acknowledged: every key is
 * written once, so what was acknowledged is what must be read. A write without an answer, or with another one, promises
 * nothing.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { keyUrl, talk } from '../support/talk.ts';

export type Quorum = '1' | 'majority';

const BETWEEN_MS = 25;
const QUORUM_WAIT_MS = 2_000;

export class Writer {
  /** what the cluster wants from clients; '': nothing */
  token = '';
  /** why writes were not acknowledged */
  readonly failures: string[] = [];
  readonly #urls: readonly string[];
  readonly #quorum: Quorum;
  readonly #acknowledged = new Map<string, string>();
  #isRunning = false;
  #done: Promise<void> = Promise.resolve();
  #next = 0;

  /** @param urls where replicas may be; most may refuse the connection */
  constructor(urls: readonly string[], quorum: Quorum) {
    this.#urls = urls;
    this.#quorum = quorum;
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
      const key = `${this.#quorum}/${this.#next}`;
      const value = `${key} at ${Date.now()}`;
      const failure = await this.#write(key, value);
      if (failure === null) this.#acknowledged.set(key, value);
      else this.failures.push(failure);
      await sleep(BETWEEN_MS);
    }
  }

  /** To the first replica that can be reached, from any place in the range on. @returns null: acknowledged */
  async #write(key: string, value: string): Promise<string | null> {
    const from = Math.floor(Math.random() * this.#urls.length);
    const query = `?w=${this.#quorum}&timeout_ms=${QUORUM_WAIT_MS}`;
    for (let i = 0; i < this.#urls.length; i += 1) {
      const url = this.#urls[(from + i) % this.#urls.length] ?? '';
      try {
        const { status, body } = await talk(`${keyUrl(url, key)}${query}`, 'PUT', { value }, this.headers);
        return status === 200 || status === 201 ? null : `${status} ${String(body['detail'])}`;
      } catch (error) {
        // Only who certainly did not get it is passed over: a second replica may write it again.
        if (!isRefused(error)) return String((error instanceof Error && error.cause) || error);
      }
    }
    return 'connection refused';
  }
}

function isRefused(error: unknown): boolean {
  const cause = error instanceof Error ? error.cause : null;
  return cause instanceof Error && 'code' in cause && cause.code === 'ECONNREFUSED';
}
