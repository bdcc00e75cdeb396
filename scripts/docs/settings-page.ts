/** docs/reference/settings.md: every setting of the node, from the schema that parses it. */
import assert from 'node:assert/strict';
import { isSecret, SECRET_BYTES_MAX, SECRET_BYTES_MIN } from '../../node/config/secrets.ts';
import { OTHER_VARIABLES, Variables } from '../../node/config/variables.ts';
import { page, table } from './markdown.ts';

export function settingsPage(): string {
  const parsed = Object.entries(Variables.shape).map(([name, schema]) => {
    const range = schema.unwrap().description;
    assert(schema.description !== undefined && range !== undefined, `${name} needs a description`);
    const byDefault = String(schema.parse(undefined) ?? '');
    return [
      `\`${name}\``,
      byDefault && `\`${byDefault}\``,
      range.replace(/^must be /, ''),
      schema.description,
    ];
  });
  const others = Object.entries(OTHER_VARIABLES).map(([name, description]) =>
    isSecret(name)
      ? [
          `\`${name}\` or \`${name}_FILE\``,
          '',
          `${SECRET_BYTES_MIN} to ${SECRET_BYTES_MAX} bytes`,
          description,
        ]
      : [`\`${name}\``, '', '', description],
  );
  return page('Settings', [
    '[Run a cluster](../how-to/run.md#change-settings) shows how to set them. Commas or blanks separate list items.',
    table(['setting', 'default', 'values', 'meaning'], [...others, ...parsed]),
  ]);
}
