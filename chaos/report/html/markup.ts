/**
 * HTML that is safe against injection. The template escapes everything put into it except other markup. All names,
 * values and errors of a run pass through here.
 */

export class Markup {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }

  toString(): string {
    return this.text;
  }
}

type Hole = string | number | null | Markup | readonly Hole[];

/** Escapes its parameters. Null becomes nothing, and a list its items. */
export function html(pieces: TemplateStringsArray, ...holes: readonly Hole[]): Markup {
  return new Markup(
    pieces.map((piece, i) => piece + (i < holes.length ? render(holes[i] ?? null) : '')).join(''),
  );
}

function render(hole: Hole): string {
  if (hole === null) return '';
  if (hole instanceof Markup) return hole.text;
  if (typeof hole === 'number') return String(hole);
  if (typeof hole === 'string') return escape(hole);
  return hole.map(render).join('');
}

const ENTITIES: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
};

/** Also replaces control characters and those that change the direction of text. */
function escape(text: string): string {
  return text
    .toWellFormed()
    .replaceAll(/[^\P{Cc}\t\n]|[\u202a-\u202e\u2066-\u2069]/gu, '\ufffd')
    .replaceAll(/[&<>"']/g, (character) => ENTITIES[character] ?? '');
}
