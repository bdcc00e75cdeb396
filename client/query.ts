/** Builds the query strings of the client's requests. */

/** Matches half of a UTF-16 surrogate pair that lacks its other half. A URL cannot encode such a character. */
const LONE_SURROGATE = /\p{Surrogate}/u;

/**
 * Formats parameters as a query that begins with `?`. Undefined parameters are omitted. If no parameter remains, the
 * result is an empty string.
 *
 * @throws TypeError if a value is not valid Unicode.
 */
export function formatQuery(parameters: Readonly<Record<string, string | undefined>>): string {
  const encodedParameters: string[] = [];
  for (const [name, value] of Object.entries(parameters)) {
    if (value === undefined) continue;
    if (LONE_SURROGATE.test(value))
      throw new TypeError(
        `The ${name} is not valid Unicode, because it has a lone surrogate (half of a UTF-16 ` +
          'pair). Check whether the string was cut in the middle of a character.',
      );
    encodedParameters.push(`${name}=${encodeURIComponent(value)}`);
  }
  return encodedParameters.length === 0 ? '' : `?${encodedParameters.join('&')}`;
}
