/** Writes new keys at a steady rate, to one node after the other, and remembers what was acknowledged. */
import { setTimeout as pause } from 'node:timers/promises';
import type { FleetNode } from './fleet.ts';

export class Writer {
  readonly acknowledged = new Set<string>();
  /** why the others failed */
  readonly failures: string[] = [];
  readonly #perSecond: number;
  readonly #signal: AbortSignal;
  #count = 0;

  constructor(perSecond: number, signal: AbortSignal) {
    this.#perSecond = perSecond;
    this.#signal = signal;
  }

  /** A slow answer does not delay the next write. @returns how long each took, ms */
  async write(nodes: readonly FleetNode[], seconds: number): Promise<readonly number[]> {
    const startedAt = performance.now();
    const writes: Promise<number>[] = [];
    for (let i = 0; i < seconds * this.#perSecond; i += 1) {
      const dueAt = startedAt + (i * 1000) / this.#perSecond;
      await pause(Math.max(0, dueAt - performance.now()), undefined, { signal: this.#signal });
      const node = nodes[this.#count % nodes.length];
      if (node !== undefined) writes.push(this.#put(node, `scale/${(this.#count += 1)}`));
    }
    return Promise.all(writes);
  }

  async #put({ client }: FleetNode, key: string): Promise<number> {
    const startedAt = performance.now();
    const result = await client.put(key, key);
    if (result.outcome === 'ok') this.acknowledged.add(key);
    else this.failures.push(result.reason);
    return performance.now() - startedAt;
  }
}
