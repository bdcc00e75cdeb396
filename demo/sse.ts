/**
 * Reads a stream of server-sent events (SSE) outside a browser. The demo's server uses this reader to follow the events
 * of the cluster's nodes.
 */
import { createParser } from 'eventsource-parser';

export interface SseMessage {
  /** The name of the event. It is `message` if the stream did not give a name. */
  readonly name: string;
  readonly data: string;
}

/** The largest number of characters that the reader buffers for a message that is not complete yet. */
export const MAX_SSE_MESSAGE_LENGTH = 4_194_304;

/**
 * Parses the bytes of a stream, and yields each message as soon as it is complete.
 *
 * @throws RangeError if a message grows beyond `MAX_SSE_MESSAGE_LENGTH`.
 */
export async function* readSse(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<SseMessage> {
  const decoder = new TextDecoder();
  const pendingMessages: SseMessage[] = [];
  const parser = createParser({
    maxBufferSize: MAX_SSE_MESSAGE_LENGTH,
    onEvent: ({ event = 'message', data }) => pendingMessages.push({ name: event, data }),
    onError: (error) => {
      // The SSE standard requires a reader to ignore all other errors, such as an unknown field.
      if (error.type === 'max-buffer-size-exceeded') throw new RangeError(error.message);
    },
  });

  for await (const chunk of chunks) {
    parser.feed(decoder.decode(chunk, { stream: true }));
    const completeMessages = pendingMessages.splice(0);
    yield* completeMessages;
  }
}
