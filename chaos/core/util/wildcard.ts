import { MASK_CHARACTER } from './plain-words.ts';

/**
 * Converts a text in which `*` is a wildcard to the source of a regular expression. A `•` matches one character of a
 * path's segment. All other characters match themselves.
 *
 * @param wildcardSource What a `*` matches, such as `.*`.
 */
export function toWildcardSource(text: string, wildcardSource: string): string {
  const escapedText = text.replaceAll(/[$()+.?[\\\]^{|}]/g, '\\$&');
  return escapedText.replaceAll('*', wildcardSource).replaceAll(MASK_CHARACTER, '[^\\s/?]');
}
