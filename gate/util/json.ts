/** Parses response bodies and stored values that should be JSON, but may not be if the node under test is faulty. */

/**
 * Returns the parsed JSON, or the text itself if it is not valid JSON. The caller's validation then rejects that text.
 */
export function parseJsonOrText(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
