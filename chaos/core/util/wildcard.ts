/**
 * Converts a text in which `*` is a wildcard to the source of a regular expression. All other characters match
 * themselves.
 *
 * @param wildcardSource What a `*` matches, such as `.*`.
 */
export function toWildcardSource(text: string, wildcardSource: string): string {
  return text.replaceAll(/[$()+.?[\\\]^{|}]/g, '\\$&').replaceAll('*', wildcardSource);
}
