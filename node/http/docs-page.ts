/** The API for people, at `/docs`: the OpenAPI document as a page. */
import { escaped, inline, prose, table } from './html.ts';
import { inlinedDocument } from './openapi.ts';
import { describe, rowsOf, type Schema } from './schema-rows.ts';

interface Content {
  readonly content?: Readonly<Record<string, { readonly schema: Schema; readonly example?: unknown }>>;
}

interface Operation {
  readonly operationId: string;
  readonly tags: readonly string[];
  readonly summary: string;
  readonly description?: string;
  readonly parameters: readonly {
    readonly name: string;
    readonly in: string;
    readonly description?: string;
    readonly schema: Schema;
  }[];
  readonly requestBody?: Content;
  readonly responses: Readonly<Record<string, Content & { readonly description: string }>>;
}

interface Document {
  readonly info: { readonly title: string; readonly description: string };
  readonly tags: readonly { readonly name: string; readonly description: string }[];
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
}

/** @returns HTML */
export function docsPage(): string {
  const { info, tags, paths } = inlinedDocument() as Document;
  const calls = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ path, method, operation })),
  );
  const groups = tags.map(({ name, description }) => {
    const own = calls.filter(({ operation }) => operation.tags.includes(name));
    const sections = own.map(({ path, method, operation }) => sectionOf(method, path, operation));
    return `<h2>${escaped(name)}</h2>${prose(description)}${sections.join('')}`;
  });
  const more =
    'For programs: <a href="/openapi.json">openapi.json</a>. What errors mean: <a href="/problems">problems</a>.';
  return `<h1>${escaped(info.title)}</h1>${prose(info.description)}<p>${more}</p>${groups.join('')}`;
}

function sectionOf(method: string, path: string, operation: Operation): string {
  const { operationId, summary, description = '', parameters, requestBody, responses } = operation;
  const given = parameters.map((one) => [`\`${one.name}\``, one.in, one.description ?? describe(one.schema)]);
  const answers = Object.entries(responses).map(([status, one]) => [status, one.description]);
  const success = Object.entries(responses).find(([status]) => status.startsWith('2'))?.[1];
  return (
    `<details id="${operationId}"><summary><span class="method">${method.toUpperCase()}</span> ` +
    `<code>${escaped(path)}</code> ${inline(summary)}</summary>${prose(description)}` +
    (given.length === 0 ? '' : table(['parameter', 'in', ''], given)) +
    bodyOf('Body', requestBody) +
    table(['status', ''], answers) +
    `${bodyOf('Answer', success)}</details>`
  );
}

function bodyOf(title: string, body: Content | undefined): string {
  const json = body?.content?.['application/json'];
  if (json === undefined) return '';
  const { schema, example } = json;
  const shown = example === undefined ? '' : `<pre>${escaped(JSON.stringify(example, null, 2))}</pre>`;
  const tables = (schema.anyOf ?? [schema]).map((variant) => table(['field', 'type', ''], rowsOf(variant)));
  return `<h4>${title}</h4>${shown}${tables.join('<p>or</p>')}`;
}
