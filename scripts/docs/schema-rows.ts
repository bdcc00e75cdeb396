/** JSON Schemas as rows of a table, for docs/reference/http.md. */
export interface Schema {
  readonly type?: string | readonly string[];
  readonly description?: string;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
}

/** Name, type and description of each field; those of nested objects follow, as `peers[].p2p.state`. */
export function rowsOf(schema: Schema, prefix = ''): readonly (readonly string[])[] {
  return Object.entries(schema.properties ?? {}).flatMap(([name, field]) => {
    const isOptional = schema.required?.includes(name) !== true;
    const row = [
      `\`${prefix}${name}\``,
      `${typeOf(field)}${isOptional ? ', optional' : ''}`,
      field.description ?? '',
    ];
    return [row, ...nestedRows(field, `${prefix}${name}`)];
  });
}

function nestedRows(schema: Schema, name: string): readonly (readonly string[])[] {
  if (schema.items !== undefined) return nestedRows(schema.items, `${name}[]`);
  if (schema.anyOf !== undefined) return schema.anyOf.flatMap((variant) => nestedRows(variant, name));
  return rowsOf(schema, `${name}.`);
}

export function typeOf(schema: Schema): string {
  if (schema.const !== undefined) return `\`${JSON.stringify(schema.const)}\``;
  if (schema.enum !== undefined)
    return schema.enum.map((value) => `\`${JSON.stringify(value)}\``).join(' or ');
  if (schema.anyOf !== undefined) return [...new Set(schema.anyOf.map(typeOf))].join(' or ');
  if (schema.items !== undefined) return `array of ${typeOf(schema.items)}`;
  return [schema.type ?? 'any JSON'].flat().join(' or ');
}

export function describe(schema: Schema): string {
  return schema.description ?? typeOf(schema);
}
