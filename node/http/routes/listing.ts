/**
 * Serves listings, which a client requests with `GET /api/lattice/state?entries=1`. state.ts passes such requests to
 * this file. For a range of keys, a listing returns one page of entries, one page of keys, or only the number of keys.
 *
 * A listing omits deleted keys, even if concurrent writes that lost against the delete are still stored. Clients can
 * see those writes by reading the key directly.
 */
import type { Request, Response } from 'express';
import { HttpProblem } from '../../errors.ts';
import type { ListingRange } from '../../ports.ts';
import {
  ALL_KEYS,
  intersectKeyRanges,
  createRangeAfterKey,
  createPrefixRange,
  type KeyRange,
} from '../../protocol/state/key-range.ts';
import { encodeListingCursor, decodeListingCursor } from '../request/cursor.ts';
import type { RouteContext } from './context.ts';
import { MAX_COUNTED_KEYS, DEFAULT_PAGE_ENTRIES } from '../schemas.ts';
import type { StateQuery } from '../schemas.ts';
import { formatListingEntry } from './views.ts';

/** The query parameters that are valid only together with `entries=1`. */
const LISTING_PARAMETERS = [
  'reserved',
  'prefix',
  'start',
  'end',
  'cursor',
  'after',
  'limit',
  'reverse',
  'keys',
  'count',
] as const;

/** The part of a response that depends on the kind of listing. */
interface PageContent {
  /** The number of keys on the page. */
  readonly count: number;
  /** The key after which the next page begins, or null if this is the last page. */
  readonly continueAfterKey: string | null;
  /** The JSON fields with the keys or entries, beginning with a comma. The text is empty if keys are only counted. */
  readonly jsonFields: string;
}

/** Throws an HttpProblem if the query has a parameter that only listings accept. */
export function assertNoListingParameters(query: StateQuery): void {
  const listingParameter = LISTING_PARAMETERS.find((name) => query[name] !== undefined);
  if (listingParameter !== undefined) throw createBadQueryProblem(`${listingParameter} requires entries=1.`);
}

/** Sends one page of a listing. Rejects with an HttpProblem if the query is contradictory or the node is too busy. */
export async function sendListingPage(
  context: RouteContext,
  response: Response,
  query: StateQuery,
): Promise<void> {
  const { api, admission } = context;
  assertCompatibleParameters(query);
  const selection = parseKeySelection(query);

  // A client concludes from a listing that all other keys are absent. A node that has just started may still lack keys,
  // so it must catch up with the cluster before it reports any 'absence'.
  await api.waitUntilCaughtUp('absence');

  // `sendPage` limits the memory that all pages in progress use together.
  await admission.sendPage(response.type('json'), async () => {
    const [page, state] = await Promise.all([
      readPageContent(context, response.req, query, selection),
      api.readStateSummary(),
    ]);
    const summary = {
      success: true,
      // mutation point: report-root
      merkle_root: state.root,
      state_size: state.size,
      count: page.count,
      next_cursor: page.continueAfterKey === null ? null : encodeListingCursor(page.continueAfterKey),
    };

    // The page is appended as text, so that stored values are sent without being parsed again.
    const summaryWithoutClosingBrace = JSON.stringify(summary).slice(0, -1);
    return Buffer.from(`${summaryWithoutClosingBrace}${page.jsonFields}}`);
  });
}

/**
 * Returns whether the request has `Prefer: handling=lenient`. With that header, a damaged value is reported as
 * unreadable instead of failing the whole request.
 *
 * @see RFC 7240, section 4.4
 */
export function isLenientHandlingPreferred(request: Request): boolean {
  return /\bhandling="?lenient\b/i.test(request.get('prefer') ?? '');
}

function assertCompatibleParameters(query: StateQuery): void {
  // Without `entries=1`, this path returns a summary of the state. `wait` and `note` apply only to that summary.
  if (query.wait !== undefined || query.note !== undefined) {
    throw createBadQueryProblem('wait and note cannot be combined with entries=1.');
  }

  const hasPageParameters = query.keys === '1' || query.limit !== undefined;
  if (query.count === '1' && hasPageParameters) {
    throw createBadQueryProblem('count=1 cannot be combined with keys=1 or limit.');
  }
}

/** Reads the number of keys, the keys or the entries, depending on the query. */
async function readPageContent(
  { api, admission }: RouteContext,
  request: Request,
  query: StateQuery,
  selection: ListingRange,
): Promise<PageContent> {
  if (query.count === '1') {
    const { keys, next } = await api.listKeys(selection, MAX_COUNTED_KEYS);
    return { count: keys.length, continueAfterKey: next, jsonFields: '' };
  }

  const limit = Number(query.limit ?? DEFAULT_PAGE_ENTRIES);
  if (query.keys === '1') {
    const { keys, next } = await api.listKeys(selection, limit);
    return { count: keys.length, continueAfterKey: next, jsonFields: `,"keys":${JSON.stringify(keys)}` };
  }

  const maxBytes = admission.limits.maxPageBytes;
  const toleratesDamage = isLenientHandlingPreferred(request);
  // mutation point: page-of-entries
  const { entries, unreadable, next } = await api.listEntries(selection, limit, maxBytes, toleratesDamage);

  const entriesJson = entries.map(formatListingEntry).join(',');
  const unreadableField = unreadable === undefined ? '' : `,"unreadable":${JSON.stringify(unreadable)}`;
  return {
    count: entries.length,
    continueAfterKey: next,
    jsonFields: `,"entries":[${entriesJson}]${unreadableField}`,
  };
}

/** Converts the query into the range of keys to list and the direction of the listing. */
function parseKeySelection(query: StateQuery): ListingRange {
  const isReverse = query.reverse === '1';
  const boundsRange = parseStartAndEnd(query);
  const remainingRange = getRemainingRange(parsePreviousKey(query), isReverse);
  const prefixRange = createPrefixRange(query.prefix ?? '');

  const requestedRange = intersectKeyRanges(boundsRange, prefixRange);
  const range = intersectKeyRanges(requestedRange, remainingRange);
  // Reserved keys are the keys that the cluster stores for itself, such as the certificates of its nodes.
  return { ...range, isReverse, selectsReservedKeys: query.reserved === '1' };
}

/** Returns the range from `start` (inclusive) to `end` (exclusive). A missing parameter leaves that side unbounded. */
function parseStartAndEnd({ start, end }: StateQuery): KeyRange {
  const from = start === undefined ? null : Buffer.from(start);
  const to = end === undefined ? null : Buffer.from(end);

  const isEmptyRange = from !== null && to !== null && Buffer.compare(from, to) >= 0;
  if (isEmptyRange) {
    throw createBadQueryProblem(
      'start must be less than end when compared as UTF-8 bytes. To list in descending order, use reverse=1.',
    );
  }
  return { from, to };
}

/** Returns the key after which the listing begins or continues. Null means that it begins with the first key. */
function parsePreviousKey({ cursor, after }: StateQuery): string | null {
  if (cursor === undefined) return after ?? null;
  if (after !== undefined) throw createBadQueryProblem('cursor and after cannot be combined.');

  const key = decodeListingCursor(cursor);
  if (key !== null) return key;
  throw createBadQueryProblem(
    'cursor must be the next_cursor of an earlier page. To start after a key, use after.',
  );
}

/** Returns the range of keys that follow `previousKey` in the direction of the listing. */
function getRemainingRange(previousKey: string | null, isReverse: boolean): KeyRange {
  if (previousKey === null) return ALL_KEYS;
  if (isReverse) return { from: null, to: Buffer.from(previousKey) };
  return createRangeAfterKey(previousKey);
}

function createBadQueryProblem(detail: string): HttpProblem {
  return new HttpProblem('bad-request', `Query: ${detail}`);
}
