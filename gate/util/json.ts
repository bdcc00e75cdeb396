/** For responses that a schema checks next. Text that is not JSON stays text, and the schema then refuses it. */
export function parseJsonOrText(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
