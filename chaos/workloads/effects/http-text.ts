/** Reads the parts of an HTTP request from its text. */
import { parseJsonOrKeepText } from '../../core/util/json.ts';
import { fitsTag, removeTags } from '../../core/util/mask-tags.ts';
import type { MaskedWords } from '../../core/util/mask-tags.ts';
import { isPlainName, mask } from '../../core/util/plain-words.ts';

export const HEAD_END = '\r\n\r\n';
/** A key with a digit is more likely an id than the name of a field. */
const FIELD_NAME_PATTERN = /^[A-Za-z_][A-Za-z_.-]{0,59}$/;
const GRAPHQL_PATTERN = /^\s*(?:#|\{|(?:query|mutation|fragment)\b)/;
/** Captures the first field of a mutation of GraphQL, after an optional alias. */
const MUTATION_PATTERN = /^\s*mutation\b[^{]*\{\s*(?:\w+\s*:\s*)?(\w+)/;

/** What tells the requests of one route apart. Only the labels and the operation may be shared. */
export interface RequestShape {
  /** The names of the fields and of the operation, which tell an order with a coupon from one without. */
  readonly fields: MaskedWords;
  /** Set for an API that has one route for all: GraphQL, JSON-RPC, or one with an `action`. */
  readonly operation: string | undefined;
}

type LabelledName = readonly [name: string, label: string];

export function readShape(text: string): RequestShape {
  const fields = readFields(text);
  const labelsByName = new Map(fields.keys().filter(isFieldName).map(labelName));
  const operation = findOperation(fields);
  if (operation !== undefined) labelsByName.set(...operation);

  const entries = [...labelsByName].toSorted(([nameA, a], [nameB, b]) =>
    `${a} ${nameA}` < `${b} ${nameB}` ? -1 : 1,
  );
  return {
    fields: { words: entries.map(([name]) => name), labels: entries.map(([, label]) => label) },
    operation: operation?.[1],
  };
}

/** Returns the `operation` of the request's shape. */
export function readOperation(text: string): string | undefined {
  return findOperation(readFields(text))?.[1];
}

/** Returns whether a request has exactly these fields. A name that `readShape` masks may be given either way. */
export function hasFields(text: string, expectedNames: readonly string[]): boolean {
  const { words, labels } = readShape(text).fields;
  const unnamedIndexes = [...words.keys()].filter((index) => !expectedNames.includes(words[index] ?? ''));
  const masks = expectedNames.filter((name) => !words.includes(name));
  // Masks of equal length stand in the order of their names.
  const sortedMasks = masks.toSorted((a, b) => removeTags(a).length - removeTags(b).length);
  return (
    masks.length === unnamedIndexes.length &&
    unnamedIndexes.every((index, rank) => {
      const expected = sortedMasks[rank] ?? '';
      return removeTags(expected) === labels[index] && fitsTag(words[index] ?? '', expected);
    })
  );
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

function findOperation(fields: ReadonlyMap<string, unknown>): LabelledName | undefined {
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
  if (identifier !== undefined) return [identifier, identifier];

  const action = fields.get('action');
  return isFieldName(action) ? labelName(action) : undefined;
}

function labelName(name: string): LabelledName {
  return [name, isPlainName(name) ? name : mask(name)];
}

function isFieldName(name: unknown): name is string {
  return typeof name === 'string' && FIELD_NAME_PATTERN.test(name);
}
