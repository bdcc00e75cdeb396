/**
 * OpenAPI 3.1 of the contract, made from the calls (calls.ts) and from the schemas that the routes check with.
 * docs/reference/http.md is generated from it, so every description must make sense on its own.
 *
 * @see https://spec.openapis.org/oas/v3.1.0
 */
import * as z from 'zod';
import { statusOf, titleOf } from '../../errors.ts';
import { VERSION } from '../../version.ts';
import { CALLS, problemsOf, TAGS, type Call } from './calls.ts';
import { EXAMPLES } from './examples.ts';
import * as schemas from '../schemas.ts';

const COMPONENTS = '#/components/schemas/';
/** Generated clients name their types after these. */
const BODIES = z.registry<{ readonly id: string }>();
for (const [id, schema] of Object.entries(schemas))
  if (schema instanceof z.ZodType && /(Request|Response|Problem)$/.test(id)) BODIES.add(schema, { id });

/** Every status that the call may be answered with. HEAD is answered as GET, and OPTIONS with 204. */
export function statusesOf(call: Call): readonly number[] {
  const problems = problemsOf(call).map(statusOf);
  return [...new Set([...Object.keys(call.answers).map(Number), ...problems])].sort((a, b) => a - b);
}

/** The document that `/openapi.json` serves. */
export function openApiDocument(): Readonly<Record<string, unknown>> {
  const paths: Record<string, Record<string, unknown>> = {};
  for (const call of CALLS) {
    const path = (paths[call.path] ??= {});
    path[call.method] = operation(call);
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'Aethel Lattice',
      version: VERSION,
      description:
        'A replicated key-value state with a Merkle root. The nodes exchange it over two lungs, P2P and ' +
        'HTTP.\n\nSuccessful answers are JSON with `"success": true`. Failures are ' +
        '`application/problem+json` (RFC 9457) with `"success": false`. Unknown paths are answered with 404, ' +
        'other methods with 405.\n\nWrites and operator calls need an API token as a bearer token where there ' +
        'are any. Without tokens, only clients on the same machine may make them. Reads need a token only if ' +
        '`AETHEL_API_READS` says so.\n\n[/problems](/problems) explains each problem type, also in Portuguese.',
    },
    tags: Object.entries(TAGS).map(([name, description]) => ({ name, description })),
    paths,
    components: { schemas: components(), securitySchemes: { apiToken: { type: 'http', scheme: 'bearer' } } },
  };
}

/** For docs/reference/http.md: each reference is replaced by its schema. */
export function inlinedDocument(): unknown {
  const named = components();
  const inlined = (value: unknown): unknown =>
    JSON.parse(JSON.stringify(value), (_name, one: { readonly $ref?: string } | null) => {
      if (one?.$ref === undefined) return one;
      const { $ref, ...beside } = one;
      return inlined({ ...named[$ref.slice(COMPONENTS.length)], ...beside });
    });
  return inlined(openApiDocument());
}

/** The schemas of bodies, by name. */
function components(): Readonly<Record<string, object>> {
  const made = z.toJSONSchema(BODIES, { io: 'input', uri: (id) => `${COMPONENTS}${id}` });
  return Object.fromEntries(
    Object.entries(made.schemas).map(([id, one]) => {
      const { $schema: _, $id: __, ...schema } = one;
      return [id, schema];
    }),
  );
}

function operation(call: Call): Readonly<Record<string, unknown>> {
  return {
    operationId: call.id,
    tags: [call.tag],
    summary: call.summary,
    ...(call.description === undefined ? {} : { description: call.description }),
    ...(problemsOf(call).includes('unauthorized') ? { security: [{}, { apiToken: [] }] } : {}),
    parameters: [
      ...pathParameters(call.path),
      ...queryParameters(call.query),
      ...(call.conditions ?? []).map((name) => header(name, conditionOf(call, name))),
      ...REQUEST_HEADERS.flatMap(([slug, name, text]) =>
        call.problems.includes(slug) ? header(name, text) : [],
      ),
    ],
    ...(call.body === undefined
      ? {}
      : {
          requestBody: { required: true, ...content('application/json', call.body, EXAMPLES[call.id]?.body) },
        }),
    responses: Object.fromEntries(statusesOf(call).map((status) => [String(status), response(call, status)])),
  };
}

function conditionOf({ method, id }: Call, name: 'If-Match' | 'If-None-Match'): string {
  if (id === 'getState')
    return 'The `ETag` of the root that you have. While it is the root, the answer is 304.';
  const isRead = method === 'get';
  const act = { get: 'Read', put: 'Write', post: 'Write', delete: 'Delete' }[method];
  const local = isRead ? '' : LOCAL;
  return name === 'If-Match'
    ? `A list of \`ETag\`s, or \`*\`. ${act} only if the key has one of these versions, or any value (\`*\`). ` +
        `Otherwise the answer is 412.${local} A weak tag (\`W/"…"\`) never matches.`
    : `A list of \`ETag\`s, or \`*\`. ${act} only if the key has none of these versions, or no value at all (\`*\`). ` +
        `Otherwise the answer is ${isRead ? 304 : 412}.${local}`;
}

const LOCAL =
  ' A condition is local, and is no lock: the node checks only its own data (`"condition": "local"`). Two nodes can ' +
  'accept the same condition, whatever `w` is. Both writes are then a conflict, which the next write replaces.';
const IDEMPOTENCY =
  'Makes a write safe to repeat: 1–255 visible ASCII characters, with or without quotes. If the node gets the ' +
  'same request with the same `Idempotency-Key` again, it does not write again. It repeats its first answer and ' +
  'adds `Idempotency-Replayed: true`. A different request with the same `Idempotency-Key` gets 422. Only this ' +
  'node remembers it, for each token apart, and not over a restart. It keeps the last 10,000 (8 MiB of answers) for ' +
  'at most ten minutes: at 3,000 such writes a second, that is 3 s. It does not remember requests that wrote nothing.';
const DEADLINE =
  'Milliseconds since the Unix epoch. If the node has not begun the write by then, it answers 408 and writes ' +
  'nothing. Send the time at which you stop waiting. Otherwise a frozen node may apply the write much later, over ' +
  'newer values.';
const SESSION =
  'To read your own writes at any node. With `new`, a write is answered with a token in the same header. Send up to ' +
  '64 tokens, with commas between. The node waits 0.5 s for those writes, and otherwise answers 503.';
const REQUIRE =
  'With `contact`, a node that reaches no other member answers 503 to calls about keys. Otherwise it serves them, ' +
  'with `Aethel-Cut-Off: true`.';
/** A call takes the header if it can have the problem. */
const REQUEST_HEADERS = [
  ['idempotency-key-reused', 'Idempotency-Key', IDEMPOTENCY],
  ['too-late', 'Aethel-Deadline', DEADLINE],
  ['behind-session', 'Aethel-Session', SESSION],
  ['cut-off', 'Aethel-Require', REQUIRE],
] as const;

function header(name: string, description: string): Readonly<Record<string, unknown>> {
  return { name, in: 'header', required: false, description, schema: { type: 'string' } };
}

function response(call: Call, status: number): Readonly<Record<string, unknown>> {
  const answer = call.answers[status];
  const headers = headersOf(call, status);
  if (typeof answer === 'string') return { description: answer, ...headers };
  if (answer !== undefined && call.problems.every((slug) => statusOf(slug) !== status)) {
    const example = status < 300 ? EXAMPLES[call.id]?.answer : undefined;
    const description = answer.description ?? 'Success.';
    return { description, ...headers, ...content('application/json', answer, example) };
  }
  const slugs = problemsOf(call).filter((slug) => statusOf(slug) === status);
  return {
    description: slugs.map(titleOf).join('; '),
    ...headers,
    ...content('application/problem+json', problemSchema(call, status)),
  };
}

const HEADERS = {
  ETag: 'The version of the key, or the root. For `If-Match` and `If-None-Match`.',
  'Idempotency-Replayed': '`true`: the node repeats its first answer to this `Idempotency-Key`.',
  'Retry-After': 'Seconds until it makes sense to try again. Only with problems that pass soon.',
  'WWW-Authenticate': 'Which kind of token the call needs.',
} as const;

/** Headers that tell more than the body. */
function headersOf({ id, problems }: Call, status: number): Readonly<Record<string, unknown>> {
  const names: (keyof typeof HEADERS)[] = [];
  if (TAGGED.has(id) && status <= 304) names.push('ETag');
  if (problems.includes('idempotency-key-reused') && status < 300) names.push('Idempotency-Replayed');
  if (status === 401) names.push('WWW-Authenticate');
  if (status === 503) names.push('Retry-After');
  if (names.length === 0) return {};
  const headers = names.map((name) => [name, { description: HEADERS[name], schema: { type: 'string' } }]);
  return { headers: Object.fromEntries(headers) };
}

/** Calls whose answers have an ETag. */
const TAGGED: ReadonlySet<string> = new Set(['getState', 'getKey', 'putKey', 'getEntry', 'writeEntry']);

/** The problem of RFC 9457, with the members that this status adds. */
function problemSchema(call: Call, status: number): z.ZodType {
  switch (status) {
    case 404:
      if (call.tag !== 'Keys') return schemas.Problem;
      return call.method === 'get' ? schemas.AbsentProblem : schemas.NothingToDeleteProblem;
    case 412:
      return schemas.PreconditionProblem;
    case 504:
      return schemas.TooFewAcksProblem;
    default:
      return schemas.Problem;
  }
}

function pathParameters(path: string): readonly unknown[] {
  const parameter = (name: string, schema: z.ZodType): readonly unknown[] =>
    path.includes(`{${name}}`) ? [{ name, in: 'path', required: true, schema: jsonSchema(schema) }] : [];
  return [...parameter('key', schemas.Key), ...parameter('name', z.string())];
}

function queryParameters(query: z.ZodObject): readonly unknown[] {
  return Object.entries(query.shape).map(([name, schema]) => ({
    name,
    in: 'query',
    required: !z.safeParse(schema, undefined).success,
    schema: jsonSchema(schema),
  }));
}

function content(
  type: string,
  schema: z.ZodType,
  example?: unknown,
): { readonly content: Readonly<Record<string, unknown>> } {
  return { content: { [type]: { schema: referenceTo(schema), ...(example !== undefined && { example }) } } };
}

/** A call may describe a body in its own words, or answer with one of several. */
function referenceTo(schema: z.core.$ZodType): unknown {
  const id = BODIES.get(schema._zod.parent ?? schema)?.id ?? BODIES.get(schema)?.id;
  if (id !== undefined) return { $ref: `${COMPONENTS}${id}` };
  return schema instanceof z.ZodUnion ? { anyOf: schema.options.map(referenceTo) } : jsonSchema(schema);
}

function jsonSchema(schema: z.core.$ZodType): unknown {
  const { $schema: _, ...rest } = z.toJSONSchema(schema, { io: 'input' });
  return rest;
}
