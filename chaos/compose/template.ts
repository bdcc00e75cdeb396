/** Templates with placeholders: `{{key}}`, `{{value|base64}}`, `{{body|length}}`. */

export type Variables = Readonly<Record<string, string>>;

const HOLE = /\{\{([a-z0-9-]+)(?:\|([a-z0-9]+))?\}\}/g;
const SPACED_HOLE = /\{\{ *([a-z0-9-]+) *(?:\| *([a-z0-9]+) *)?\}\}/g;

const FILTERS: ReadonlyMap<string, (text: string) => string> = new Map([
  ['base64', (text) => Buffer.from(text).toString('base64')],
  ['length', (text) => String(Buffer.byteLength(text))],
]);

/** Placeholders inside a value are not expanded. `problemsOf` has ruled out unknown names. */
export function fill(template: string, variables: Variables): string {
  return template.replaceAll(HOLE, (_hole, name: string, filter: string | undefined) => {
    const value = variables[name] ?? '';
    return FILTERS.get(filter ?? '')?.(value) ?? value;
  });
}

/** @returns what is wrong with the template's placeholders, given the known variables */
export function problemsOf(template: string, known: readonly string[]): readonly string[] {
  return [...template.matchAll(SPACED_HOLE)].flatMap(([hole, name = '', filter]) => {
    // With blanks, an unknown name may belong to a template language of the target.
    if (hole.includes(' ')) return known.includes(name) ? `${hole}: write ${hole.replaceAll(' ', '')}` : [];
    if (!known.includes(name)) return `${hole}: the variables here are ${known.join(', ')}`;
    if (filter === undefined || FILTERS.has(filter)) return [];
    return `${hole}: the filters are ${[...FILTERS.keys()].join(', ')}`;
  });
}
