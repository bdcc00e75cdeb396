/**
 * Translates the texts of a report as gettext does: the English text is the key. Claims, scenarios and the gate's
 * tables have a translation. Diagnostics and counterexamples have none, and stay in English.
 */
import { PORTUGUESE } from './portuguese.ts';

/** From English to Portuguese. `{name}` stands for a part that varies, and that is translated by itself. */
export type Translations = Readonly<Record<string, string>>;

/** Bounds the time for matching a stranger's text. */
const MATCHED_LETTERS_MAX = 400;

/** @param more a target's own translations. @returns the text itself if it has no translation */
export function inPortuguese(text: string, more: Translations = {}): string {
  for (const known of [more, PORTUGUESE]) if (Object.hasOwn(known, text)) return known[text] ?? text;
  if (text.length > MATCHED_LETTERS_MAX) return text;
  for (const [english, portuguese] of Object.entries({ ...PORTUGUESE, ...more })) {
    const parts = english.includes('{') ? patternOf(english).exec(text)?.groups : undefined;
    if (parts !== undefined)
      return portuguese.replaceAll(/\{(\w+)\}/g, (_, name: string) => inPortuguese(parts[name] ?? '', more));
  }
  return text;
}

function patternOf(english: string): RegExp {
  const escaped = english.replaceAll(/[$()*+.?[\\\]^|]/g, '\\$&');
  return new RegExp(`^${escaped.replaceAll(/\{(\w+)\}/g, '(?<$1>.+?)')}$`);
}
