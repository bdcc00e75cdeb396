/**
 * Parses JSON, or returns the text unchanged if it is not valid JSON. Use this function for input that a schema
 * validates next. The schema then rejects the text, so the caller needs no separate handling of syntax errors.
 */
export function parseJsonOrKeepText(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
