/**
 * Generates docs/reference/settings.md, which lists every setting (environment variable) of the node. The content comes
 * from the schema that parses the settings.
 */
import assert from 'node:assert/strict';
import { isSecret, MAX_SECRET_BYTES, MIN_SECRET_BYTES } from '../../node/config/secrets.ts';
import { OTHER_VARIABLE_DESCRIPTIONS, VariablesSchema } from '../../node/config/variables.ts';
import { formatPage, formatTable } from './markdown.ts';

export function formatSettingsPage(): string {
  const schemaRows = createSchemaRows();
  const otherRows = Object.entries(OTHER_VARIABLE_DESCRIPTIONS).map(([name, description]) =>
    createOtherRow(name, description),
  );

  return formatPage('Settings', [
    '[Run a cluster](../how-to/run.md#change-settings) shows how to set them. Commas or spaces separate list items.',
    formatTable(['setting', 'default', 'values', 'meaning'], [...otherRows, ...schemaRows]),
  ]);
}

/** Returns a row for each setting that the schema `VariablesSchema` parses. */
function createSchemaRows(): readonly string[][] {
  return Object.entries(VariablesSchema.shape).map(([name, schema]) => {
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

  const allowedValues = `${MIN_SECRET_BYTES} to ${MAX_SECRET_BYTES} bytes`;
  return [`\`${name}\` or \`${name}_FILE\``, '', allowedValues, description];
}
