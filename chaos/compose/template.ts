/**
 * Fills in and validates the placeholders that the texts of a target file may contain. A placeholder names a variable,
 * as in `{{key}}`, and may apply a filter to its value, as in `{{value|base64}}` or `{{body|length}}`.
 */

/** The values of placeholders, by variable name. */
export type Variables = Readonly<Record<string, string>>;

/** Matches a placeholder, and captures the name of its variable and the name of its filter. */
const PLACEHOLDER = /\{\{([a-z0-9-]+)(?:\|([a-z0-9]+))?\}\}/g;
/** Also matches a placeholder that contains spaces, such as `{{ key }}`, so that this mistake can be reported. */
const PLACEHOLDER_WITH_SPACES = /\{\{ *([a-z0-9-]+) *(?:\| *([a-z0-9]+) *)?\}\}/g;

const FILTERS: ReadonlyMap<string, (text: string) => string> = new Map([
  ['base64', (text) => Buffer.from(text).toString('base64')],
  ['length', (text) => String(Buffer.byteLength(text))],
]);

/**
 * Replaces each placeholder with its value. Placeholders inside a value are not expanded. The template is expected to
 * have passed `findTemplateProblems`, which rules out unknown names.
 */
export function fillTemplate(template: string, variables: Variables): string {
  return template.replaceAll(PLACEHOLDER, (_placeholder, name: string, filterName: string | undefined) => {
    const value = variables[name] ?? '';
    const applyFilter = FILTERS.get(filterName ?? '');
    return applyFilter === undefined ? value : applyFilter(value);
  });
}

/** Returns an error message for each invalid placeholder in the template. */
export function findTemplateProblems(template: string, variableNames: readonly string[]): readonly string[] {
  const problems: string[] = [];

  for (const [placeholder, name = '', filterName] of template.matchAll(PLACEHOLDER_WITH_SPACES)) {
    const isKnownVariable = variableNames.includes(name);
    if (placeholder.includes(' ')) {
      // A placeholder with spaces and an unknown name may belong to a template language of the system under test.
      if (isKnownVariable) problems.push(`${placeholder}: write ${placeholder.replaceAll(' ', '')}`);
    } else if (!isKnownVariable) {
      problems.push(`${placeholder}: unknown variable. The variables here are ${variableNames.join(', ')}`);
    } else if (filterName !== undefined && !FILTERS.has(filterName)) {
      problems.push(`${placeholder}: unknown filter. The filters are ${[...FILTERS.keys()].join(', ')}`);
    }
  }
  return problems;
}
