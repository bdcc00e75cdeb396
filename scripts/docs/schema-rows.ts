/** Describes JSON Schemas as text and as table rows, for the generated reference pages of the HTTP API and faults. */

/** The keywords of JSON Schema that the pages show. */
export interface JsonSchema {
  readonly type?: string | readonly string[];
  readonly description?: string;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly required?: readonly string[];
  readonly items?: JsonSchema;
  readonly anyOf?: readonly JsonSchema[];
}

/**
 * Returns a row with the name, the type and the description of each field of an object. The fields of a nested object
 * follow their parent's row, under names such as `peers[].p2p.state`.
 *
 * @param prefix the path of the object itself, including the final dot
 */
export function createFieldRows(schema: JsonSchema, prefix = ''): readonly (readonly string[])[] {
  return Object.entries(schema.properties ?? {}).flatMap(([name, field]) => {
    const isOptional = schema.required?.includes(name) !== true;
    const row = [
      `\`${prefix}${name}\``,
      `${describeSchemaType(field)}${isOptional ? ', optional' : ''}`,
      field.description ?? '',
    ];
    return [row, ...createNestedFieldRows(field, `${prefix}${name}`)];
  });
}

/** Returns the rows of the fields inside a field, which may be an array, a union or an object. */
function createNestedFieldRows(schema: JsonSchema, fieldPath: string): readonly (readonly string[])[] {
  if (schema.items !== undefined) return createNestedFieldRows(schema.items, `${fieldPath}[]`);
  if (schema.anyOf !== undefined)
    return schema.anyOf.flatMap((variant) => createNestedFieldRows(variant, fieldPath));
  return createFieldRows(schema, `${fieldPath}.`);
}

/** Describes the type of a schema in words, such as "array of string" or "number or null". */
export function describeSchemaType(schema: JsonSchema): string {
  if (schema.const !== undefined) return `\`${JSON.stringify(schema.const)}\``;
  if (schema.enum !== undefined)
    return schema.enum.map((value) => `\`${JSON.stringify(value)}\``).join(' or ');

  if (schema.anyOf !== undefined) {
    const distinctTypes = new Set(schema.anyOf.map(describeSchemaType));
    return [...distinctTypes].join(' or ');
  }

  if (schema.items !== undefined) return `array of ${describeSchemaType(schema.items)}`;

  const type = schema.type ?? 'any JSON';
  return typeof type === 'string' ? type : type.join(' or ');
}

/** Returns the schema's own description, or a description of its type if it has none. */
export function describeSchema(schema: JsonSchema): string {
  return schema.description ?? describeSchemaType(schema);
}
