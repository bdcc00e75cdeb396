/** Generates docs/reference/http.md, a readable version of the OpenAPI document that describes the node's HTTP API. */
import { isStatusPath } from '../../node/http/auth/read-rights.ts';
import { buildInlinedOpenApiDocument } from '../../node/http/openapi/document.ts';
import { toHeadingAnchor } from './links.ts';
import { formatPage, formatTable } from './markdown.ts';
import { describeSchema, createFieldRows, type JsonSchema } from './schema-rows.ts';

/** The body of a request or response in OpenAPI. `content` maps each media type to the body's schema. */
interface Body {
  readonly content?: Readonly<Record<string, { readonly schema: JsonSchema }>>;
}

/** The fields of an OpenAPI operation that the page shows. */
interface Operation {
  readonly summary: string;
  readonly description?: string;
  /** Present if the operation may need an API token. */
  readonly security?: unknown;
  readonly parameters: readonly {
    readonly name: string;
    /** Where the parameter is sent, such as `query`, `path` or `header`. */
    readonly in: string;
    readonly description?: string;
    readonly schema: JsonSchema;
  }[];
  readonly requestBody?: Body;
  /** The possible responses, by HTTP status code. */
  readonly responses: Readonly<Record<string, Body & { readonly description: string }>>;
}

interface Endpoint {
  /** The method and the path, such as `GET /health`. */
  readonly name: string;
  readonly operation: Operation;
}

/** The introduction at the top of the page. */
const INTRODUCTION = `This page shows the OpenAPI document, which every node serves at \`GET /openapi.json\`.
For behaviour beyond single calls, see [Consistency and durability](../explanation/consistency.md).

Responses are JSON. A success has \`"success": true\`. A failure is \`application/problem+json\` (RFC 9457) with
\`"success": false\`, \`type\`, \`title\`, \`status\`, \`detail\` and \`help\`.
\`help\` is the path of a page that explains the type.`;

export function formatHttpPage(): string {
  const endpoints = listEndpoints();
  const overviewRows = endpoints.map(({ name, operation }) => [
    `[\`${name}\`](#${toHeadingAnchor(name)})`,
    operation.summary,
  ]);
  const commonResponseRows = listCommonResponses(endpoints);
  const commonStatuses = new Set(commonResponseRows.map(([status]) => status));

  return formatPage('HTTP API', [
    INTRODUCTION,
    formatTable(['call', ''], overviewRows),
    'Any call may also return these responses:',
    formatTable(['status', ''], commonResponseRows),
    ...endpoints.flatMap((endpoint) => formatEndpointSection(endpoint, commonStatuses)),
  ]);
}

function listEndpoints(): readonly Endpoint[] {
  const { paths } = buildInlinedOpenApiDocument() as {
    readonly paths: Record<string, Record<string, Operation>>;
  };

  const endpoints: Endpoint[] = [];
  for (const [path, operationsByMethod] of Object.entries(paths)) {
    for (const [method, operation] of Object.entries(operationsByMethod)) {
      endpoints.push({ name: `${method.toUpperCase()} ${path}`, operation });
    }
  }
  return endpoints;
}

/** Lists the error responses that all endpoints have in common, so that the page needs to show them only once. */
function listCommonResponses(
  endpoints: readonly Endpoint[],
): readonly (readonly [status: string, description: string])[] {
  const [firstResponses = {}, ...otherResponses] = endpoints.map(({ operation }) => operation.responses);
  const commonResponses = Object.entries(firstResponses).filter(([status, response]) =>
    otherResponses.every((responses) => responses[status]?.description === response.description),
  );
  return commonResponses.map(([status, response]) => [status, response.description]);
}

/** Returns the Markdown blocks that document one endpoint. The responses in `commonStatuses` are left out. */
function formatEndpointSection(
  { name, operation }: Endpoint,
  commonStatuses: ReadonlySet<string>,
): readonly string[] {
  const blocks = [`## \`${name}\``, `${operation.summary}.`];
  if (operation.description !== undefined) blocks.push(operation.description);
  if (operation.security !== undefined) blocks.push(describeTokenRequirement(name));

  const parameterRows = operation.parameters.map((parameter) => [
    `\`${parameter.name}\``,
    parameter.in,
    parameter.description ?? describeSchema(parameter.schema),
  ]);
  if (parameterRows.length > 0) blocks.push(formatTable(['parameter', 'in', ''], parameterRows));
  blocks.push(...formatBodyFields('Body', operation.requestBody));

  const responses = Object.entries(operation.responses);
  const responseRows = responses
    .filter(([status]) => !commonStatuses.has(status))
    .map(([status, response]) => [status, response.description]);
  blocks.push(formatTable(['status', ''], responseRows));

  const successResponse = responses.find(([status]) => status.startsWith('2'))?.[1];
  blocks.push(...formatBodyFields('Response', successResponse));
  return blocks;
}

function describeTokenRequirement(endpointName: string): string {
  const revealsNoData = endpointName === 'GET /metrics' || isStatusPath(endpointName.replace('GET ', ''));
  return revealsNoData ? 'Needs an API token only if the settings restrict it.' : 'Needs an API token.';
}

/** Returns a caption and a table of fields for each form that a JSON body can take. Other bodies yield no blocks. */
function formatBodyFields(title: string, body: Body | undefined): readonly string[] {
  const schema = body?.content?.['application/json']?.schema;
  if (schema === undefined) return [];

  const variants = schema.anyOf ?? [schema];
  return variants.flatMap((variant, index) => {
    const caption = variants.length === 1 ? `${title}:` : `${title}, form ${index + 1}:`;
    return [caption, formatTable(['field', 'type', ''], createFieldRows(variant))];
  });
}
