/**
 * Lists and writes many entries (keys with their values) through the HTTP API of one node, for the commands `list`,
 * `import` and `restore --cluster`. Values are handled as JSON text throughout, because parsing and serialising a value
 * could change it.
 */
import type { KeyValueEntry } from '../backup/cluster-restore.ts';
import type { NodeClient } from './node-client.ts';
import { splitJsonArray, splitJsonObject } from './raw-json.ts';

const STATE_PATH = '/api/lattice/state';
export const ENTRY_API_PATH = '/api/lattice/entry';
const MAX_ENTRIES_PER_PAGE = 1000;
const STATUS_BAD_REQUEST = 400;
const STATUS_NOT_FOUND = 404;
const STATUS_TOO_LARGE = 413;
/** The statuses with which a node refuses a write because of one particular entry. */
const ENTRY_REFUSAL_STATUSES: readonly number[] = [STATUS_BAD_REQUEST, STATUS_NOT_FOUND, STATUS_TOO_LARGE];

export interface ListingOptions {
  /** Query parameters that are sent for every page, each with a leading `&`, for example `&prefix=…`. */
  readonly filterQuery?: string;
  /** Query parameters that are sent for the first page only, for example `&after=…`. */
  readonly firstPageQuery?: string;
  /** The maximum number of entries on all pages together. By default there is no limit. */
  readonly limit?: number;
  /**
   * Is called for each page with the keys whose values the node cannot read. By default such keys are skipped silently.
   */
  readonly onUnreadable?: (keys: readonly string[]) => void;
}

/**
 * Fetches a listing page by page. Each page is an array with the JSON text of each entry, exactly as the node sent it.
 * If the query has `&keys=1`, the array has the JSON text of each key instead.
 */
export async function* fetchListingPages(
  client: NodeClient,
  options: ListingOptions = {},
): AsyncGenerator<readonly string[], void, undefined> {
  const filterQuery = options.filterQuery ?? '';
  let positionQuery = options.firstPageQuery ?? '';
  let remainingCount = options.limit ?? Infinity;

  while (remainingCount > 0) {
    const pageSize = Math.min(remainingCount, MAX_ENTRIES_PER_PAGE);
    const path = `${STATE_PATH}?entries=1&limit=${pageSize}${filterQuery}${positionQuery}`;
    // In a lenient request, a damaged value does not fail the whole page. The node lists its key under `unreadable`.
    const response = await client.request(path, { isLenient: true });
    const page = splitJsonObject(response.text);

    options.onUnreadable?.(JSON.parse(page.get('unreadable') ?? '[]') as string[]);

    const items = splitJsonArray(page.get('entries') ?? page.get('keys') ?? '[]');
    yield items;
    remainingCount -= items.length;

    const nextCursor = JSON.parse(page.get('next_cursor') ?? 'null') as string | null;
    if (nextCursor === null) return;
    positionQuery = `&cursor=${nextCursor}`;
  }
}

export async function* fetchAllEntries(client: NodeClient): AsyncGenerator<KeyValueEntry, void, undefined> {
  for await (const page of fetchListingPages(client)) yield* page.map(parseListedEntry);
}

/** Parses the JSON text of one entry of a listing. The value stays JSON text. */
export function parseListedEntry(entryJson: string): KeyValueEntry {
  const fields = splitJsonObject(entryJson);
  const key = JSON.parse(fields.get('key') ?? '""') as string;
  const value = fields.get('value') ?? 'null';
  const expiresAtText = fields.get('expires_at');
  return { key, value, expiresAt: expiresAtText === undefined ? undefined : Number(expiresAtText) };
}

/**
 * Writes all entries in one batch. If the node refuses the batch because of an entry, writes the entries one by one.
 *
 * @returns The keys that the node refused even on their own. Deleting a key that is already gone is not a refusal.
 */
export async function writeEntries(
  client: NodeClient,
  entries: readonly KeyValueEntry[],
): Promise<readonly string[]> {
  const { status } = await client.request(STATE_PATH, {
    method: 'POST',
    body: `{"entries":[${entries.map(formatEntryJson).join(',')}]}`,
    expectedStatuses: ENTRY_REFUSAL_STATUSES,
  });
  if (!ENTRY_REFUSAL_STATUSES.includes(status)) return [];

  const refusedKeys: string[] = [];
  for (const entry of entries) {
    const wasAccepted = await writeSingleEntry(client, entry);
    if (!wasAccepted) refusedKeys.push(entry.key);
  }
  return refusedKeys;
}

/**
 * Writes one entry, and returns whether the node accepted it. A deeply nested value may be accepted here although it
 * was refused in a batch, because a batch adds two levels of nesting and the node limits the depth.
 */
async function writeSingleEntry(client: NodeClient, entry: KeyValueEntry): Promise<boolean> {
  const { status } = await client.request(ENTRY_API_PATH, {
    method: 'POST',
    body: formatEntryJson(entry),
    expectedStatuses: ENTRY_REFUSAL_STATUSES,
  });

  // An entry with the value null deletes its key.
  const wasAlreadyDeleted = entry.value === null && status === STATUS_NOT_FOUND;
  return wasAlreadyDeleted || !ENTRY_REFUSAL_STATUSES.includes(status);
}

function formatEntryJson(entry: KeyValueEntry): string {
  return `{"key":${JSON.stringify(entry.key)},${formatOperationFields(entry)}}`;
}

/** Returns the JSON fields that write the value of an entry, or that delete the key if the value is null. */
function formatOperationFields({ value, expiresAt }: KeyValueEntry): string {
  if (value === null) return '"delete":true';

  const expiryField = expiresAt === undefined ? '' : `,"expires_at":${expiresAt}`;
  return `"value":${value}${expiryField}`;
}
