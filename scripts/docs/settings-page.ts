/**
 * Generates docs/reference/settings.md, which lists every setting (environment variable) of the node. The content comes
 * from the schema that parses the settings.
 */
import assert from 'node:assert/strict';
import { isSecret, SECRET_BYTES_MAX, SECRET_BYTES_MIN } from '../../node/config/secrets.ts';
import { OTHER_VARIABLES, Variables } from '../../node/config/variables.ts';
import { page, table } from './markdown.ts';

export function settingsPage(): string {
  const schemaRows = createSchemaRows();
  const otherRows = Object.entries(OTHER_VARIABLES).map(([name, description]) =>
    createOtherRow(name, description),
  );

  return page('Settings', [
    '[Run a cluster](../how-to/run.md#change-settings) shows how to set them. Commas or blanks separate list items.',
    table(['setting', 'default', 'values', 'meaning'], [...otherRows, ...schemaRows]),
  ]);
}

/** Returns a row for each setting that the schema `Variables` parses. */
function createSchemaRows(): readonly string[][] {
  return Object.entries(Variables.shape).map(([name, schema]) => {
    // A setting's schema describes the setting's meaning. The schema inside it describes the allowed values.
    const meaning = schema.description;
    const allowedValues = schema.unwrap().description;
    assert(meaning !== undefined && allowedValues !== undefined, `${name} needs a description`);

    // Parsing a missing value yields the default.
    const defaultValue = String(schema.parse(undefined) ?? '');
    const defaultCell = defaultValue === '' ? '' : `\`${defaultValue}\``;
    return [`\`${name}\``, defaultCell, allowedValues.replace(/^must be /, ''), meaning];
  });
}

/** Returns the row of a setting that is read without the schema, such as a secret. The row shows no default. */
function createOtherRow(name: string, description: string): readonly string[] {
  if (!isSecret(name)) return [`\`${name}\``, '', '', description];

  const allowedValues = `${SECRET_BYTES_MIN} to ${SECRET_BYTES_MAX} bytes`;
  return [`\`${name}\` or \`${name}_FILE\``, '', allowedValues, description];
}
