/** docs/reference/http.md: the OpenAPI document of the node as a page for people. */
import { inlinedDocument } from '../../node/http/openapi/document.ts';
import { anchorOf } from './links.ts';
import { page, table } from './markdown.ts';
import { describe, rowsOf, type Schema } from './schema-rows.ts';

interface Body {
  readonly content?: Readonly<Record<string, { readonly schema: Schema }>>;
}

interface Operation {
  readonly summary: string;
  readonly description?: string;
  readonly security?: unknown;
  readonly parameters: readonly {
    readonly name: string;
    readonly in: string;
    readonly description?: string;
    readonly schema: Schema;
  }[];
  readonly requestBody?: Body;
  readonly responses: Readonly<Record<string, Body & { readonly description: string }>>;
}

interface Call {
  readonly name: string;
  readonly operation: Operation;
}

const HEAD = `This page shows the OpenAPI document, which every node serves at \`GET /openapi.json\`.
For behaviour beyond single calls, see [Consistency and durability](../explanation/consistency.md).

Answers are JSON. Success has \`"success": true\`. A failure is \`application/problem+json\` (RFC 9457) with
\`"success": false\`, \`type\`, \`title\`, \`status\`, \`detail\` and \`help\`.
\`help\` is the path of a page that explains the type.`;

export function httpPage(): string {
  const { paths } = inlinedDocument() as { readonly paths: Record<string, Record<string, Operation>> };
  const calls = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({
      name: `${method.toUpperCase()} ${path}`,
      operation,
    })),
  );
  const common = commonProblems(calls);
  const overview = calls.map(({ name, operation }) => [
    `[\`${name}\`](#${anchorOf(name)})`,
    operation.summary,
  ]);
  return page('HTTP API', [
    HEAD,
    table(['call', ''], overview),
    'Any call may also be answered with:',
    table(['status', ''], common),
    ...calls.flatMap((call) => sectionOf(call, new Set(common.map(([status]) => status)))),
  ]);
}

/** The problems that every call has in common, said once. */
function commonProblems(calls: readonly Call[]): readonly (readonly [string, string])[] {
  const [first, ...others] = calls.map(({ operation }) => operation.responses);
  return Object.entries(first ?? {})
    .filter(([status, { description }]) =>
      others.every((answers) => answers[status]?.description === description),
    )
    .map(([status, { description }]) => [status, description]);
}

function sectionOf({ name, operation }: Call, common: ReadonlySet<string>): readonly string[] {
  const parameters = operation.parameters.map((one) => [
    `\`${one.name}\``,
    one.in,
    one.description ?? describe(one.schema),
  ]);
  const answers = Object.entries(operation.responses)
    .filter(([status]) => !common.has(status))
    .map(([status, { description }]) => [status, description]);
  const success = Object.entries(operation.responses).find(([status]) => status.startsWith('2'));
  return [
    `## \`${name}\``,
    `${operation.summary}.`,
    ...(operation.description === undefined ? [] : [operation.description]),
    ...(operation.security === undefined ? [] : [tokenNote(name)]),
    ...(parameters.length === 0 ? [] : [table(['parameter', 'in', ''], parameters)]),
    ...fieldsOf('Body', operation.requestBody),
    table(['status', ''], answers),
    ...fieldsOf('Answer', success?.[1]),
  ];
}

function tokenNote(name: string): string {
  return name.startsWith('GET ')
    ? 'Needs an API token if reads are closed.'
    : 'Needs an API token if there are any.';
}

function fieldsOf(title: string, body: Body | undefined): readonly string[] {
  const schema = body?.content?.['application/json']?.schema;
  if (schema === undefined) return [];
  const variants = schema.anyOf ?? [schema];
  return variants.flatMap((variant, index) => [
    variants.length === 1 ? `${title}:` : `${title}, form ${index + 1}:`,
    table(['field', 'type', ''], rowsOf(variant)),
  ]);
}
