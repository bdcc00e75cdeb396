/**
 * Reads server-sent events from the body of an answer. The browser's EventSource cannot send a token, and does not
 * report the id of an event without data.
 *
 * @see https://html.spec.whatwg.org/multipage/server-sent-events.html
 */
export interface ServerSentEvent {
  /** of this event, or of the last one that had an id */
  readonly id: string;
  readonly event: string;
  /** '' for events that only advance the id */
  readonly data: string;
}

/** @param patience wraps each read with the caller's timeout; heartbeats count as data */
export async function* eventsOf(
  body: ReadableStream<Uint8Array> | null,
  patience: <T>(arrival: Promise<T>) => Promise<T>,
): AsyncGenerator<ServerSentEvent, void, undefined> {
  if (body === null) return;
  const reader = body.getReader();
  const decoder = new TextDecoder();
  let text = '';
  let id = '';
  try {
    for (;;) {
      const { done, value } = await patience(reader.read());
      if (done) return;
      const parts = (text + decoder.decode(value, { stream: true })).split('\n\n');
      text = parts.pop() ?? '';
      for (const part of parts) {
        const one = eventOf(part, id);
        if (one.id !== id || one.data !== '') yield one;
        ({ id } = one);
      }
    }
  } finally {
    // Closes the connection when the consumer stops iterating.
    await reader.cancel().catch(() => undefined);
  }
}

function eventOf(part: string, lastId: string): ServerSentEvent {
  let [id, event, data] = [lastId, 'message', ''];
  for (const line of part.split('\n')) {
    const [, name = '', value = ''] = /^(\w+): ?(.*)$/s.exec(line) ?? [];
    if (name === 'id') id = value;
    else if (name === 'event') event = value;
    else if (name === 'data') data = data === '' ? value : `${data}\n${value}`;
  }
  return { id, event, data };
}
