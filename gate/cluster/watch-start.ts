/** Watches a node start from outside: first it answers `/health`, later its API serves. */
import { LatticeClient } from './client.ts';
import { START_ANSWER_LIMIT_MS } from './ask-node.ts';
import { poll } from '../util/poll.ts';

export interface StartWatch {
  readonly url: () => string;
  readonly apiToken: string | null;
  /** called between two requests; a string ends the watch */
  readonly over: () => Promise<string | null>;
  readonly everyMs: number;
  readonly budgetMs: number;
}

interface Serving {
  /** of the shared volume; null: it has a directory of its own */
  readonly slot: number | null;
}

/** @returns the node's slot as soon as it serves, or the string from `over`, or null on a timeout */
export async function watchStart(watch: StartWatch): Promise<Serving | string | null> {
  const client = new LatticeClient(watch.url, watch.apiToken, { timeoutMs: START_ANSWER_LIMIT_MS });
  let isHealthy = false;
  try {
    return await poll(async () => {
      isHealthy ||= await client.isHealthy();
      const serving = isHealthy ? await client.serving() : null;
      return serving === null ? watch.over() : { slot: serving.slot ?? null };
    }, watch);
  } finally {
    client.close();
  }
}

/**
 * How often and how long to poll a starting container in a cluster of this size. Nodes that start together share
 * the processors.
 */
export function patienceAmong(nodes: number): Pick<StartWatch, 'everyMs' | 'budgetMs'> {
  return nodes <= 20 ? { everyMs: 20, budgetMs: 60_000 } : { everyMs: 2_000, budgetMs: 12_000 * nodes };
}
