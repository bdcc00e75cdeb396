/** Splits the body of a streamed response into blocks of text, such as lines or events. */

/**
 * Yields the blocks that each chunk of the stream completes. Text after the last separator is not a block.
 *
 * @param applyTimeout Wraps each read from the stream, so that the caller can detect an idle connection.
 */
export async function* readTextBlocks(
  body: ReadableStream<Uint8Array> | null,
  separator: string,
  applyTimeout: <T>(read: Promise<T>) => Promise<T> = (read) => read,
): AsyncGenerator<readonly string[], void, undefined> {
  if (body === null) return;

  const reader = body.getReader();
  const decoder = new TextDecoder();
  let incompleteBlock = '';
  try {
    for (;;) {
      const chunk = await applyTimeout(reader.read());
      if (chunk.done) return;

      const text = incompleteBlock + decoder.decode(chunk.value, { stream: true });
      const blocks = text.split(separator);
      incompleteBlock = blocks.pop() ?? '';
      yield blocks;
    }
  } finally {
    // Cancelling the reader closes the connection when the consumer stops iterating.
    await reader.cancel().catch(() => undefined);
  }
}
