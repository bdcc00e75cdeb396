/**
 * Translates the texts of an HTML report from English to Portuguese. As in gettext, the English text is the key.
 * This serves texts that are known only at run time, such as claims and faults. Logs and counterexamples have no
 * translation. The page of a sweep has its own translations, in ../search/report/portuguese.ts.
 */
import { PORTUGUESE_TRANSLATIONS } from './portuguese.ts';

/**
 * Maps English texts to Portuguese texts. A placeholder such as `{name}` matches any text, which is translated
 * separately and then inserted into the placeholder of the same name in the Portuguese text.
 */
export type Translations = Readonly<Record<string, string>>;

/** Only this much of a text is matched against placeholders, so that untrusted text cannot make the matching slow. */
const MAX_MATCHED_TEXT_LENGTH = 400;

/**
 * Returns the Portuguese translation of a text, or the text itself if there is no translation.
 *
 * @param targetTranslations The translations that the system under test supplies. They override the built-in ones.
 */
export function translateToPortuguese(text: string, targetTranslations: Translations = {}): string {
  for (const translations of [targetTranslations, PORTUGUESE_TRANSLATIONS]) {
    if (Object.hasOwn(translations, text)) return translations[text] ?? text;
  }

  const head = text.slice(0, MAX_MATCHED_TEXT_LENGTH);
  const tail = text.slice(MAX_MATCHED_TEXT_LENGTH);
  const entries = [...Object.entries(targetTranslations), ...Object.entries(PORTUGUESE_TRANSLATIONS)];
  for (const [english, portuguese] of entries) {
    // A longer text can only match a pattern that ends in a quotation, such as a log line.
    const canMatch = tail === '' ? english.includes('{') : /: \{\w+\}$/.test(english);
    if (!canMatch) continue;

    const placeholderValues = toRegExp(english).exec(head)?.groups;
    if (placeholderValues === undefined) continue;

    const translatedHead = portuguese.replaceAll(/\{(\w+)\}/g, (_placeholder, name: string) =>
      translateToPortuguese(placeholderValues[name] ?? '', targetTranslations),
    );
    return translatedHead + tail;
  }
  return text;
}

/** Converts an English text with placeholders to a regular expression that has a named group for each placeholder. */
function toRegExp(english: string): RegExp {
  const escaped = english.replaceAll(/[$()*+.?[\\\]^|]/g, '\\$&');
  const withNamedGroups = escaped.replaceAll(/\{(\w+)\}/g, '(?<$1>.+?)');
  return new RegExp(`^${withNamedGroups}$`, 's');
}
