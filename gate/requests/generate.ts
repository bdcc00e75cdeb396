/**
 * Valid and invalid requests for every route of the OpenAPI document. The lab imports the document, and does not ask
 * the node for it: a node with a wrong limit would serve a document with the same one.
 */
import { inlinedDocument } from '../../node/http/openapi/document.ts';
import { sampleOf, SCOPE, variantsOf } from './variants.ts';
import type { Schema } from './variants.ts';

export interface Generated {
  /** the operation's id */
  readonly route: string;
  readonly tag: string;
  readonly what: string;
  readonly isValid: boolean;
  /** it is the valid sample of a route whose answer does not end */
  readonly isStream?: boolean;
  readonly method: string;
  /** with its query */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  /** one character for each byte */
  readonly body: string | undefined;
}

interface Parameter {
  readonly name: string;
  readonly in: 'path' | 'query' | 'header';
  readonly required: boolean;
  readonly schema: Schema;
}

interface Operation {
  readonly operationId: string;
  readonly tags: readonly [string];
  readonly parameters: readonly Parameter[];
  readonly responses: Readonly<Record<string, { readonly description: string }>>;
  readonly requestBody?: { readonly content: { readonly 'application/json': { readonly schema: Schema } } };
}

type Values = Readonly<Record<string, unknown>>;

const LISTING = { entries: 1, prefix: SCOPE };

/** The first request of each route is its valid sample. */
export function generateRequests(): readonly Generated[] {
  const { paths } = inlinedDocument() as { readonly paths: Record<string, Record<string, Operation>> };
  return Object.entries(paths).flatMap(([template, methods]) =>
    Object.entries(methods).flatMap(([method, one]) => [...requestsOf(method.toUpperCase(), template, one)]),
  );
}

function* requestsOf(method: string, template: string, operation: Operation): Generator<Generated> {
  const { operationId: route, tags, parameters, requestBody, responses } = operation;
  const schema = requestBody?.content['application/json'].schema;
  const samples = parameters.flatMap((one) =>
    one.required ? [[one.name, sampleOf(one.schema, one.name)]] : [],
  );
  const pathWith = (values: Values): string =>
    pathOf(template, { ...Object.fromEntries(samples), ...values });
  const [path, body] = [pathWith({}), schema && bytesOf(sampleOf(schema, ''))];
  const sample = { route, tag: tags[0], method, path, headers: {}, body };
  const request = (what: string, isValid: boolean, change: Partial<Generated>): Generated => ({
    ...sample,
    ...change,
    what: `${change.method ?? method} ${template}${what && `, ${what}`}`,
    isValid,
  });

  yield request('', true, { isStream: responses['200']?.description.includes('text/event-stream') === true });
  if (method === 'GET') yield request('', true, { method: 'HEAD' });
  yield request('a method that it lacks', false, { method: 'PATCH' });
  yield request('an unknown parameter', false, { path: pathWith({ unknown: 1 }) });
  for (const { name, in: place, required, schema: field } of parameters) {
    if (place === 'header') {
      // The headers of consistency apply to a listing, and not to the root.
      const to = route === 'getState' && name.startsWith('Aethel') ? pathWith(LISTING) : path;
      yield request(`${name} is nonsense`, false, { path: to, headers: { [name]: '?'.repeat(256) } });
      continue;
    }
    const isOfListing = field.description?.includes('Only with `entries=1`') === true;
    const pathFor = (value: unknown): string => pathWith({ ...(isOfListing && LISTING), [name]: value });
    // With another root than the node's, nothing waits.
    const headers = name === 'wait' ? { 'if-none-match': `"${'0'.repeat(64)}"` } : {};
    // In a URL, everything is a text.
    for (const [what, value, isValid] of variantsOf(field, name))
      if (typeof value === 'string')
        yield request(`${name} ${what}`, isValid, { path: pathFor(value), headers });
    if (place === 'path') continue;
    const twice = `${pathFor(sampleOf(field, name))}&${name}=${encode(sampleOf(field, name))}`;
    yield request(`${name} twice`, false, { path: twice });
    if (required) yield request(`no ${name}`, false, { path: pathFor(undefined) });
  }
  if (schema === undefined || body === undefined) return;
  for (const [what, value, isValid] of variantsOf(schema, ''))
    yield request(`body ${what}`, isValid, { body: bytesOf(value) });
  yield request('no body', false, { body: '' });
  yield request('malformed JSON', false, { body: body.slice(0, -1) });
  yield request('a body that is no UTF-8', false, { body: body.replace(/"(?=[^"]*$)/, '\xFF"') });
  yield request('a body that is no JSON', false, { headers: { 'content-type': 'text/plain' } });
  yield request('a body that is no gzip', false, { headers: { 'content-encoding': 'gzip' } });
}

/** @param values those that the template does not name go into the query */
function pathOf(template: string, values: Values): string {
  const query = Object.entries(values)
    .filter(([name, value]) => value !== undefined && !template.includes(`{${name}}`))
    .map(([name, value]) => `${name}=${encode(value)}`);
  const path = template.replace(/\{(\w+)\}/, (_, name: string) => encode(values[name]));
  return query.length === 0 ? path : `${path}?${query.join('&')}`;
}

/** A lone surrogate becomes the three bytes that UTF-8 forbids for it. */
function encode(value: unknown): string {
  return encodeURIComponent(String(value).toWellFormed()).replace('%EF%BF%BD', '%ED%A0%80');
}

function bytesOf(value: unknown): string {
  return Buffer.from(JSON.stringify(value)).toString('latin1');
}
