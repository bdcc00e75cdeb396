/**
 * Reads server-sent events from the body of a response. The browser's EventSource is not used, because it cannot send
 * a bearer token, and does not report the id of an event that has no data.
 *
 * @see https://html.spec.whatwg.org/multipage/server-sent-events.html
 */
import { readTextBlocks } from './text-blocks.ts';

export interface ServerSentEvent {
  /** The id of this event. If the event has no id of its own, this is the id of the last event that had one. */
  readonly id: string;
  /** The type of the event. */
  readonly event: string;
  /** The payload, which is empty for an event that only advances the id. */
  readonly data: string;
}

/** Matches a line such as `id: 7`, and captures the field's name and value. */
const FIELD_LINE = /^(\w+): ?(.*)$/s;

/**
 * Yields the events of a stream until it ends. Heartbeats, which have neither data nor a new id, are not yielded.
 *
 * @param applyTimeout Wraps each read from the stream, so that the caller can detect an idle connection. A heartbeat
 *   also completes a read.
 */
export async function* readServerSentEvents(
  body: ReadableStream<Uint8Array> | null,
  applyTimeout: <T>(read: Promise<T>) => Promise<T>,
): AsyncGenerator<ServerSentEvent, void, undefined> {
  let lastId = '';
  // An empty line ends an event.
  for await (const blocks of readTextBlocks(body, '\n\n', applyTimeout)) {
    for (const block of blocks) {
      const event = parseEvent(block, lastId);
      const isHeartbeat = event.id === lastId && event.data === '';
      if (!isHeartbeat) yield event;
      lastId = event.id;
    }
  }
}

/** Parses the lines of one event. Comments and unknown fields are ignored. */
function parseEvent(block: string, lastId: string): ServerSentEvent {
  let id = lastId;
  let eventType = 'message';
  let data = '';

  for (const line of block.split('\n')) {
    const match = FIELD_LINE.exec(line);
    if (match === null) continue;

    const [, name, value = ''] = match;
    if (name === 'id') id = value;
    else if (name === 'event') eventType = value;
    else if (name === 'data') data = data === '' ? value : `${data}\n${value}`;
  }
  return { id, event: eventType, data };
}
