/** Reads the parts of an HTTP request from its text. */
import { parseJsonOrKeepText } from '../../core/util/json.ts';
import { isPlainName, mask } from '../../core/util/plain-words.ts';

export const HEAD_END = '\r\n\r\n';
/** A key with a digit is more likely an id than the name of a field. */
const FIELD_NAME_PATTERN = /^[A-Za-z_][A-Za-z_.-]{0,59}$/;
const GRAPHQL_PATTERN = /^\s*(?:#|\{|(?:query|mutation|fragment)\b)/;
/** Captures the first field of a mutation of GraphQL, after an optional alias. */
const MUTATION_PATTERN = /^\s*mutation\b[^{]*\{\s*(?:\w+\s*:\s*)?(\w+)/;

/** What tells the requests of one route apart. It has no values, and may be shared. */
export interface RequestShape {
  /** The names of the fields and of the operation, which tell an order with a coupon from one without. */
  readonly fields: readonly string[];
  /** Set for an API that has one route for all: GraphQL, JSON-RPC, or one with an `action`. */
  readonly operation: string | undefined;
}

export function readShape(text: string): RequestShape {
  const fields = readFields(text);
  const operation = findOperation(fields);
  const names = [...fields.keys().filter(isFieldName).map(maskFieldName), operation ?? []];
  return { fields: [...new Set(names.flat())].toSorted(), operation };
}

/** Returns whether a request has exactly these fields. A name that `readShape` masks may be given either way. */
export function hasFields(text: string, expectedNames: readonly string[]): boolean {
  const names = readShape(text).fields;
  const maskedNames = expectedNames.map((name) => (names.includes(name) ? name : maskFieldName(name)));
  return new Set(maskedNames).symmetricDifference(new Set(names)).size === 0;
}

/** Returns the path of a request, with its query. */
export function getTarget(text: string): string {
  return text.split(' ', 2)[1] ?? '';
}

export function splitRequest(text: string): { readonly head: string; readonly body: string } {
  const [head = ''] = text.split(HEAD_END, 1);
  return { head, body: text.slice(head.length + HEAD_END.length) };
}

export function readBody(text: string): string {
  const { head, body } = splitRequest(text);
  return isChunked(head) ? body.replaceAll(/(?:^|\r\n)[\da-f]+\r\n/gi, '').replace(/\r\n$/, '') : body;
}

export function isChunked(head: string): boolean {
  return findHeader(head, 'transfer-encoding') !== undefined;
}

export function findHeader(head: string, name: string): string | undefined {
  return RegExp(`\\r\\n${name}:[ \\t]*([^\\r]*)`, 'i').exec(head)?.[1];
}

function readFields(text: string): ReadonlyMap<string, unknown> {
  const body = readBody(text);
  const isForm = findHeader(splitRequest(text).head, 'content-type')?.includes('urlencoded') === true;
  const json = parseJsonOrKeepText(body);
  const formFields = isForm ? new URLSearchParams(body) : [];
  const bodyFields = typeof json === 'object' ? Object.entries(json ?? {}) : formFields;
  return new Map<string, unknown>([...new URLSearchParams(getTarget(text).split('?')[1]), ...bodyFields]);
}

function findOperation(fields: ReadonlyMap<string, unknown>): string | undefined {
  const query = String(fields.get('query'));
  const isGraphQl =
    GRAPHQL_PATTERN.test(query) || JSON.stringify(fields.get('extensions'))?.includes('persistedQuery');
  const isJsonRpc = fields.has('jsonrpc') || (fields.has('params') && fields.has('id') && fields.size === 3);
  // Like the name of a table, these come from the program. In any other request, they may be a user's text.
  const identifier = [
    MUTATION_PATTERN.exec(query)?.[1],
    isGraphQl ? fields.get('operationName') : undefined,
    isJsonRpc ? fields.get('method') : undefined,
  ].find(isFieldName);
  const action = fields.get('action');
  return identifier ?? (isFieldName(action) ? maskFieldName(action) : undefined);
}

function maskFieldName(name: string): string {
  return isPlainName(name) ? name : mask(name);
}

function isFieldName(name: unknown): name is string {
  return typeof name === 'string' && FIELD_NAME_PATTERN.test(name);
}
