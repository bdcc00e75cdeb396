/**
 * Generates the writes of the scale benchmark. The writer sends new keys at a steady rate to the nodes in rotation. It
 * records which writes were acknowledged, so that the benchmark can check at the end that none was lost.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { FleetNode } from './fleet.ts';

export class Writer {
  readonly acknowledgedKeys = new Set<string>();
  /** The reason for each write that was not acknowledged. */
  readonly failureReasons: string[] = [];
  readonly #writesPerSecond: number;
  readonly #signal: AbortSignal;
  #startedWriteCount = 0;

  constructor(writesPerSecond: number, signal: AbortSignal) {
    this.#writesPerSecond = writesPerSecond;
    this.#signal = signal;
  }

  /**
   * Writes to the nodes for the given time. A slow response does not delay the next write.
   *
   * @returns The latency of each write, in milliseconds.
   */
  async write(nodes: readonly FleetNode[], seconds: number): Promise<readonly number[]> {
    const startedAt = performance.now();
    const latencyPromises: Promise<number>[] = [];

    for (let writeIndex = 0; writeIndex < seconds * this.#writesPerSecond; writeIndex += 1) {
      const dueAt = startedAt + (writeIndex * 1000) / this.#writesPerSecond;
      await sleep(Math.max(0, dueAt - performance.now()), undefined, { signal: this.#signal });

      const node = nodes[this.#startedWriteCount % nodes.length];
      if (node === undefined) continue;

      this.#startedWriteCount += 1;
      latencyPromises.push(this.#writeKey(node, `scale/${this.#startedWriteCount}`));
    }
    return Promise.all(latencyPromises);
  }

  /** Writes a key with the key itself as its value, records the outcome, and returns the latency in milliseconds. */
  async #writeKey({ client }: FleetNode, key: string): Promise<number> {
    const startedAt = performance.now();
    const result = await client.put(key, key);

    if (result.outcome === 'ok') this.acknowledgedKeys.add(key);
    else this.failureReasons.push(result.reason);
    return performance.now() - startedAt;
  }
}
