/** Extracts parts of JSON text verbatim. Parsing and serialising a value may change it (node-client.ts). */
import { endOfString } from '../http/request/json-scan.ts';

/** The members of an object. @param text its JSON without blanks between the parts, as nodes write it */
export function membersOf(text: string): ReadonlyMap<string, string> {
  const members = new Map<string, string>();
  for (let at = 1; at < text.length - 1;) {
    const colon = endOfString(text, at);
    const end = endOfValue(text, colon + 1);
    members.set(JSON.parse(text.slice(at, colon)) as string, text.slice(colon + 1, end));
    at = end + 1;
  }
  return members;
}

/** The items of a list. @param text as for `membersOf` */
export function itemsOf(text: string): readonly string[] {
  const items: string[] = [];
  for (let at = 1; at < text.length - 1;) {
    const end = endOfValue(text, at);
    items.push(text.slice(at, end));
    at = end + 1;
  }
  return items;
}

/** The position of the comma or bracket after the value. */
function endOfValue(text: string, start: number): number {
  let depth = 0;
  for (let at = start; at < text.length;) {
    const character = text[at];
    if (character === '"') {
      at = endOfString(text, at);
      continue;
    }
    if (depth === 0 && (character === ',' || character === '}' || character === ']')) return at;
    if (character === '{' || character === '[') depth += 1;
    if (character === '}' || character === ']') depth -= 1;
    at += 1;
  }
  return text.length;
}
