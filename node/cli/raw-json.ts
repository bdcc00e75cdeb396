/**
 * Splits JSON text into its parts without parsing them, so that the commands can print stored values exactly as they
 * were written. Parsing and serialising a value could change it: for example, `-0` would lose its sign.
 *
 * The text must be valid JSON without white space between its tokens, as the nodes write it.
 */
import { findEndOfString } from '../http/request/json-scan.ts';

/** Returns the JSON text of each property of an object, by the name of the property. */
export function splitJsonObject(json: string): ReadonlyMap<string, string> {
  const properties = new Map<string, string>();
  const closingBrace = json.length - 1;

  // The first property starts after the opening brace, and each further property after a comma.
  let position = 1;
  while (position < closingBrace) {
    // The colon directly follows the quoted name of the property.
    const colon = findEndOfString(json, position);
    const valueEnd = findEndOfValue(json, colon + 1);
    const name = JSON.parse(json.slice(position, colon)) as string;
    properties.set(name, json.slice(colon + 1, valueEnd));
    position = valueEnd + 1;
  }
  return properties;
}

/** Returns the JSON text of each item of an array. */
export function splitJsonArray(json: string): readonly string[] {
  const items: string[] = [];
  const closingBracket = json.length - 1;

  // The first item starts after the opening bracket, and each further item after a comma.
  let position = 1;
  while (position < closingBracket) {
    const itemEnd = findEndOfValue(json, position);
    items.push(json.slice(position, itemEnd));
    position = itemEnd + 1;
  }
  return items;
}

/** Returns the position of the comma or the closing bracket that follows the value at `start`. */
function findEndOfValue(json: string, start: number): number {
  let depth = 0;
  let position = start;
  while (position < json.length) {
    const character = json[position];

    // Strings are skipped as a whole, because they may contain commas and brackets.
    if (character === '"') {
      position = findEndOfString(json, position);
      continue;
    }

    const isOpeningBracket = character === '{' || character === '[';
    const isClosingBracket = character === '}' || character === ']';
    if (depth === 0 && (character === ',' || isClosingBracket)) return position;

    if (isOpeningBracket) depth += 1;
    if (isClosingBracket) depth -= 1;
    position += 1;
  }
  return json.length;
}
