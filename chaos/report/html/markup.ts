/**
 * Provides the template tag `html`, with which the reports build HTML that is safe against injection. The tag escapes
 * every interpolated value, except values that are already `Markup`. All names, values and error messages of a run are
 * inserted through this tag.
 */

/** A piece of trusted HTML, which the tag `html` inserts without escaping it. */
export class Markup {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }

  toString(): string {
    return this.text;
  }
}

type TemplateValue = string | number | null | Markup | readonly TemplateValue[];

/** A template tag that escapes the interpolated values. Null renders as nothing, and an array as its joined items. */
export function html(literalParts: TemplateStringsArray, ...values: readonly TemplateValue[]): Markup {
  // Each literal part is followed by one value, except for the last part.
  const renderedParts = literalParts.map((literal, index) => literal + renderValue(values[index] ?? null));
  return new Markup(renderedParts.join(''));
}

function renderValue(value: TemplateValue): string {
  if (value === null) return '';
  if (value instanceof Markup) return value.text;
  if (typeof value === 'number') return String(value);
  if (typeof value === 'string') return escapeHtml(value);
  return value.map(renderValue).join('');
}

const HTML_ENTITIES: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
};

/**
 * Matches the unsafe characters. The first class means "a control character, but not a tab or a line feed". The second
 * class has the characters that change the direction of text.
 */
const UNSAFE_CHARACTERS = /[^\P{Cc}\t\n]|[\u202a-\u202e\u2066-\u2069]/gu;

/** Escapes the special characters of HTML, and replaces unsafe characters with the Unicode replacement character. */
function escapeHtml(text: string): string {
  return text
    .toWellFormed()
    .replaceAll(UNSAFE_CHARACTERS, '\ufffd')
    .replaceAll(/[&<>"']/g, (character) => HTML_ENTITIES[character] ?? '');
}
