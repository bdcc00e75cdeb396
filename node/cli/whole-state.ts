/** Reads and writes all entries of a lattice through one of its nodes. */
import type { Entry } from '../backup/into-cluster.ts';
import { expiryOf, withExpiry, withoutExpiry } from '../protocol/state/expiry.ts';
import type { NodeClient } from './node-client.ts';
import { itemsOf, membersOf } from './raw-json.ts';

const STATE = '/api/lattice/state';
const PAGE_ENTRIES = 1000;
const STATUS_NOT_FOUND = 404;

export interface Listed {
  /** query parameters for every page: `&prefix=…` */
  readonly filter?: string;
  /** query parameters for the first page: `&after=…` */
  readonly start?: string;
  /** entries of all pages together; default: all */
  readonly limit?: number;
}

/** Each page has its entries as the node wrote them, in JSON. */
export async function* pagesOf(
  node: NodeClient,
  { filter = '', start = '', limit = Infinity }: Listed = {},
): AsyncGenerator<readonly string[], void, undefined> {
  let from = start;
  for (let left = limit; left > 0;) {
    const size = Math.min(left, PAGE_ENTRIES);
    const page = membersOf((await node.ask(`${STATE}?entries=1&limit=${size}${filter}${from}`)).text);
    const entries = itemsOf(page.get('entries') ?? '[]');
    yield entries;
    left -= entries.length;
    const cursor = JSON.parse(page.get('next_cursor') ?? 'null') as string | null;
    if (cursor === null) return;
    from = `&cursor=${cursor}`;
  }
}

export async function* entriesOf(node: NodeClient): AsyncGenerator<Entry, void, undefined> {
  for await (const page of pagesOf(node))
    for (const text of page) {
      const entry = membersOf(text);
      const key = JSON.parse(entry.get('key') ?? '""') as string;
      const [value = 'null', expiresAt] = [entry.get('value'), entry.get('expires_at')];
      yield { key, value: expiresAt === undefined ? value : withExpiry(value, Number(expiresAt)) };
    }
}

/** Writes all entries in one batch, or key by key if a key that is to be deleted is already gone. */
export async function writeEntries(node: NodeClient, entries: readonly Entry[]): Promise<void> {
  const items = entries.map(({ key, value }) => {
    if (value === null) return `{"key":${JSON.stringify(key)},"delete":true}`;
    const expiresAt = expiryOf(value);
    const expiry = expiresAt === null ? '' : `,"expires_at":${expiresAt}`;
    return `{"key":${JSON.stringify(key)},"value":${withoutExpiry(value)}${expiry}}`;
  });
  const body = `{"entries":[${items.join(',')}]}`;
  const { status } = await node.ask(STATE, { method: 'POST', body, expected: [STATUS_NOT_FOUND] });
  if (status !== STATUS_NOT_FOUND) return;
  // One of the keys was deleted in the meantime, so the node rejected the whole batch.
  if (entries.length > 1) for (const entry of entries) await writeEntries(node, [entry]);
}
