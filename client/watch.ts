/** A watch that reconnects when its connection is lost or its node is cut off, and says when that does not help. */
import { LatticeError } from './errors.ts';
import { PROBLEM } from './failures.ts';
import { parseResponse } from './json.ts';
import { CALL_MS, pause, pauseAfter, type Nodes } from './nodes.ts';
import type { ClientOptions } from './options.ts';
import { queryOf } from './query.ts';
import { eventsOf, type ServerSentEvent } from './server-sent-events.ts';
import type { Change, Json } from './types.ts';

export interface WatchOptions {
  readonly prefix?: string;
  readonly from?: string;
  readonly signal?: AbortSignal;
}

const CUT_OFF = `${PROBLEM}cut-off`;

/** An event about keys, or the state of the connection: why changes may be missing, or null. */
type News = ServerSentEvent | { readonly trouble: LatticeError | null };

export async function* watch<T = Json>(
  nodes: Nodes,
  { prefix, from, signal }: WatchOptions,
  { silenceMs = 45_000, callMs = CALL_MS }: ClientOptions,
): AsyncGenerator<Change<T>, void, undefined> {
  let cursor = from ?? '';
  let isStale = false;
  let givesUpAt = performance.now() + callMs;
  const isOver = (): boolean => signal?.aborted === true;
  for (let failures = 0; !isOver(); failures += 1) {
    const path = `/api/lattice/watch${queryOf({ prefix, from: cursor || undefined })}`;
    for await (const news of connect(nodes, path, silenceMs, signal)) {
      if ('trouble' in news) {
        const { trouble: error } = news;
        if (error === null || error.type === CUT_OFF) givesUpAt = Infinity;
        else if (performance.now() >= givesUpAt) throw error;
        if (isStale === (error !== null)) continue;
        isStale = !isStale;
        yield error === null ? { type: 'resumed', cursor } : { type: 'stale', cursor, error };
      } else {
        failures = 0;
        cursor = news.id;
        if (news.data !== '')
          yield { type: news.event, cursor, ...(parseResponse(news.data) as object) } as Change<T>;
      }
    }
    await pause(pauseAfter(failures), signal).catch(() => undefined);
  }
}

/** One connection. @throws when a node refuses the watch, or the token function throws */
async function* connect(
  nodes: Nodes,
  path: string,
  silenceMs: number,
  signal?: AbortSignal,
): AsyncGenerator<News, void, undefined> {
  const connection = new AbortController();
  const end = (): void => connection.abort();
  signal?.addEventListener('abort', end);
  const patience = async <A>(arrival: Promise<A>): Promise<A> => {
    const silence = setTimeout(end, silenceMs);
    return arrival.finally(() => clearTimeout(silence));
  };
  let isOpen = false;
  try {
    const { stream, isCutOff } = await nodes.call({
      kind: 'watch',
      session: 'new',
      path,
      isStream: true,
      signal: connection.signal,
    });
    isOpen = true;
    yield { trouble: isCutOff ? cutOff() : null };
    for await (const event of eventsOf(stream, patience)) {
      if (event.event === 'contact') yield { trouble: null };
      else if (event.event !== 'cut-off') yield event;
      else if (nodes.acceptsCutOff) yield { trouble: cutOff() };
      else return;
    }
  } catch (error) {
    if (signal?.aborted === true) return;
    if (connection.signal.aborted) {
      nodes.skip();
      const message = `The watch got nothing for ${silenceMs} ms. The node is frozen, or a proxy is buffering.`;
      yield { trouble: new LatticeError(message, 0) };
    } else if (!isOpen) {
      if (!(error instanceof LatticeError) || (error.type !== '' && error.status < 500)) throw error;
      yield { trouble: error };
    }
  } finally {
    signal?.removeEventListener('abort', end);
    end();
  }
}

function cutOff(): LatticeError {
  return new LatticeError('The node reaches no other member.', 503, { type: CUT_OFF });
}
