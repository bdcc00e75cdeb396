/** Where the servers of all clusters run: one temporary directory, and a list of processes to end. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** A server that is being killed may still create a file. */
const REMOVAL_RETRIES = 3;

export class Ground {
  readonly directory = mkdtempSync(join(tmpdir(), 'aethel-cluster-'));
  readonly signal: AbortSignal;
  readonly #servers: ChildProcess[] = [];

  /** @param signal ends all servers, so that whatever waits for one fails */
  constructor(signal: AbortSignal) {
    this.signal = signal;
    signal.addEventListener('abort', () => void this.#end());
    process.once('exit', this.#sweep);
  }

  /** Registers a server, so that `close` kills it. */
  adopt(server: ChildProcess): ChildProcess {
    this.#servers.push(server);
    return server;
  }

  async close(): Promise<void> {
    await this.#end();
    process.off('exit', this.#sweep);
    this.#sweep();
  }

  /** Also runs when an uncaught error ends the benchmark, so it cannot wait. */
  readonly #sweep = (): void => {
    for (const server of this.#servers) server.kill('SIGKILL');
    rmSync(this.directory, { recursive: true, force: true, maxRetries: REMOVAL_RETRIES });
  };

  async #end(): Promise<void> {
    await Promise.all(
      this.#servers.map(async (server) => {
        if (server.exitCode !== null || server.signalCode !== null) return;
        const ended = once(server, 'exit');
        // Also ends a server that is stopped.
        server.kill('SIGKILL');
        await ended;
      }),
    );
  }
}
