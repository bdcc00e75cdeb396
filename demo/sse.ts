/** Reads server-sent events outside of a browser. */
import { createParser } from 'eventsource-parser';

export interface SseMessage {
  /** `message` if the stream named none */
  readonly name: string;
  readonly data: string;
}

/** Longest unfinished message. A stream with a longer one is refused. */
export const SSE_CHARACTERS_MAX = 4_194_304;

/** @throws RangeError when a message grows beyond `SSE_CHARACTERS_MAX` */
export async function* readSse(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<SseMessage> {
  const decoder = new TextDecoder();
  const messages: SseMessage[] = [];
  const parser = createParser({
    maxBufferSize: SSE_CHARACTERS_MAX,
    onEvent: ({ event = 'message', data }) => messages.push({ name: event, data }),
    onError: (error) => {
      // The standard says to ignore the other errors, such as an unknown field.
      if (error.type === 'max-buffer-size-exceeded') throw new RangeError(error.message);
    },
  });

  for await (const chunk of chunks) {
    parser.feed(decoder.decode(chunk, { stream: true }));
    yield* messages.splice(0);
  }
}
