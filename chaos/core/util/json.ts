/** For answers that a schema checks next: text that is not JSON stays text, and the schema refuses it. */
export function jsonOrText(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
