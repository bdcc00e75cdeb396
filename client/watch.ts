/** A watch that reconnects when its connection is lost. */
import { pause, pauseAfter, type Nodes } from './nodes.ts';
import { queryOf } from './query.ts';
import { eventsOf } from './server-sent-events.ts';
import type { Change, Json } from './types.ts';

export interface WatchOptions {
  readonly prefix?: string;
  readonly from?: string;
  readonly signal?: AbortSignal;
}

/** @param silenceMs a connection is dropped after this long without data or heartbeats */
export async function* watch<T = Json>(
  nodes: Nodes,
  { prefix, from, signal }: WatchOptions,
  silenceMs = 45_000,
): AsyncGenerator<Change<T>, void, undefined> {
  let cursor = from;
  const isOver = (): boolean => signal?.aborted === true;
  for (let failures = 0; !isOver(); failures += 1) {
    const connection = new AbortController();
    const end = (): void => connection.abort();
    signal?.addEventListener('abort', end);
    const patience = async <A>(arrival: Promise<A>): Promise<A> => {
      const silence = setTimeout(() => {
        nodes.skip();
        end();
      }, silenceMs);
      return arrival.finally(() => clearTimeout(silence));
    };
    let isOpen = false;
    try {
      const path = `/api/lattice/watch${queryOf({ prefix, from: cursor })}`;
      const response = await patience(nodes.open(path, connection.signal));
      isOpen = true;
      for await (const { id, event, data } of eventsOf(response?.body ?? null, patience)) {
        failures = 0;
        cursor = id;
        if (data !== '') yield { type: event, cursor, ...(JSON.parse(data) as object) } as Change<T>;
      }
    } catch (error) {
      const isConnectionLost = isOpen ? !(error instanceof SyntaxError) : connection.signal.aborted;
      if (!isConnectionLost) throw error;
    } finally {
      signal?.removeEventListener('abort', end);
      connection.abort();
    }
    if (!isOver()) await pause(pauseAfter(failures));
  }
}
