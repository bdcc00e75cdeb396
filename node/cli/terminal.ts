/**
 * Keeps the output of the commands from controlling a terminal. Keys, values and the messages of other machines may
 * contain escape sequences, which could hide lines, change the window's title or fill the clipboard.
 */

/**
 * Matches control characters and the characters that change the direction of text. Tabs and line breaks, also those of
 * Windows, are harmless.
 */
const TERMINAL_CONTROL_PATTERN = /(?!\t|\r?\n)[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu;

/** Replaces control characters with `\uXXXX` if the stream is a terminal. A file or a pipe gets the exact output. */
export function escapeForTerminal<T extends string | Uint8Array>(
  stream: { readonly isTTY?: boolean },
  output: T,
): T | string {
  if (stream.isTTY !== true) return output;

  const text = typeof output === 'string' ? output : new TextDecoder().decode(output);
  return text.replaceAll(TERMINAL_CONTROL_PATTERN, toUnicodeEscapes);
}

/** Returns one escape for each UTF-16 code unit, so a character above U+FFFF becomes two escapes. */
export function toUnicodeEscapes(character: string): string {
  let escapes = '';
  for (let index = 0; index < character.length; index += 1) {
    const hexDigits = character.charCodeAt(index).toString(16).padStart(4, '0');
    escapes += `\\u${hexDigits}`;
  }
  return escapes;
}
