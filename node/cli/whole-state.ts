/** Reads and writes all entries of a lattice through one of its nodes. */
import type { Entry } from '../backup/into-cluster.ts';
import type { NodeClient } from './node-client.ts';
import { itemsOf, membersOf } from './raw-json.ts';

const STATE = '/api/lattice/state';
export const ENTRY = '/api/lattice/entry';
const PAGE_ENTRIES = 1000;
const STATUS_NOT_FOUND = 404;
/** Refusals that a single entry can cause: bad request, not found, too large. */
const ABOUT_AN_ENTRY: readonly number[] = [400, STATUS_NOT_FOUND, 413];

export interface Listed {
  /** query parameters for every page: `&prefix=…` */
  readonly filter?: string;
  /** query parameters for the first page: `&after=…` */
  readonly start?: string;
  /** entries of all pages together; default: all */
  readonly limit?: number;
  /** gets the keys whose values the node cannot read; default: nobody */
  readonly onUnreadable?: (keys: readonly string[]) => void;
}

/** Each page has its entries, or its keys after `&keys=1`, as the node wrote them, in JSON. */
export async function* pagesOf(
  node: NodeClient,
  { filter = '', start = '', limit = Infinity, onUnreadable }: Listed = {},
): AsyncGenerator<readonly string[], void, undefined> {
  let from = start;
  for (let left = limit; left > 0;) {
    const size = Math.min(left, PAGE_ENTRIES);
    const page = membersOf(
      (await node.ask(`${STATE}?entries=1&limit=${size}${filter}${from}`, { isLenient: true })).text,
    );
    onUnreadable?.(JSON.parse(page.get('unreadable') ?? '[]') as string[]);
    const entries = itemsOf(page.get('entries') ?? page.get('keys') ?? '[]');
    yield entries;
    left -= entries.length;
    const cursor = JSON.parse(page.get('next_cursor') ?? 'null') as string | null;
    if (cursor === null) return;
    from = `&cursor=${cursor}`;
  }
}

export async function* entriesOf(node: NodeClient): AsyncGenerator<Entry, void, undefined> {
  for await (const page of pagesOf(node)) yield* page.map(entryOf);
}

/** @param text an entry as nodes list it */
export function entryOf(text: string): Entry {
  const entry = membersOf(text);
  const key = JSON.parse(entry.get('key') ?? '""') as string;
  const [value = 'null', expiresAt] = [entry.get('value'), entry.get('expires_at')];
  return { key, value, expiresAt: expiresAt === undefined ? undefined : Number(expiresAt) };
}

/**
 * Writes all entries in one batch. If the node refuses it because of one entry, writes them one by one.
 *
 * @returns the keys that the node refuses even then. A key that is to be deleted may already be gone
 */
export async function writeEntries(node: NodeClient, entries: readonly Entry[]): Promise<readonly string[]> {
  const { status } = await node.ask(STATE, {
    method: 'POST',
    body: `{"entries":[${entries.map(entryText).join(',')}]}`,
    expected: ABOUT_AN_ENTRY,
  });
  if (!ABOUT_AN_ENTRY.includes(status)) return [];
  const refused: string[] = [];
  for (const entry of entries) if (!(await writeEntry(node, entry))) refused.push(entry.key);
  return refused;
}

/** A value may be nested two levels deeper here than in a batch. @returns false if the node refuses it */
async function writeEntry(node: NodeClient, entry: Entry): Promise<boolean> {
  const { status } = await node.ask(ENTRY, {
    method: 'POST',
    body: entryText(entry),
    expected: ABOUT_AN_ENTRY,
  });
  return !ABOUT_AN_ENTRY.includes(status) || (status === STATUS_NOT_FOUND && entry.value === null);
}

function entryText(entry: Entry): string {
  return `{"key":${JSON.stringify(entry.key)},${fieldsOf(entry)}}`;
}

/** The JSON members that write this value, or delete it. */
function fieldsOf({ value, expiresAt }: Entry): string {
  if (value === null) return '"delete":true';
  return `"value":${value}${expiresAt === undefined ? '' : `,"expires_at":${expiresAt}`}`;
}
