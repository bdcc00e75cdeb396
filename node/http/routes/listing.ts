/**
 * Listings: pages of entries, of keys, or only their number, for a range of keys. Keys whose winner is a tombstone are
 * left out, whatever siblings they have. Clients can still read such keys one by one.
 */
import type { Request, Response } from 'express';
import { HttpProblem } from '../../errors.ts';
import type { Listed } from '../../ports.ts';
import {
  ALL_KEYS,
  inBoth,
  keysBehind,
  keysWithPrefix,
  type KeyRange,
} from '../../protocol/state/key-range.ts';
import { cursorAfter, keyOfCursor } from '../request/cursor.ts';
import type { RouteContext } from './context.ts';
import { COUNTED_MAX, PAGE_ENTRIES_DEFAULT } from '../schemas.ts';
import type { StateQuery } from '../schemas.ts';
import { entryText } from './views.ts';

/** Parameters that make sense for listings only. */
const OF_LISTINGS = [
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

/** @throws HttpProblem if the query has a parameter of listings */
export function assertNoListing(query: StateQuery): void {
  const given = OF_LISTINGS.find((name) => query[name] !== undefined);
  if (given !== undefined) throw refused(`${given} requires entries=1.`);
}

/** Answers with one page. Rejects with HttpProblem for a contradictory query, and if the node is too busy. */
export async function sendPage(
  { api, admission }: RouteContext,
  response: Response,
  query: StateQuery,
): Promise<void> {
  if (query.wait !== undefined || query.note !== undefined)
    throw refused('wait and note cannot be combined with entries=1.');
  if (query.count === '1' && (query.keys === '1' || query.limit !== undefined))
    throw refused('count=1 cannot be combined with keys=1 or limit.');
  const listed = listedBy(query);
  const limit = Number(query.limit ?? PAGE_ENTRIES_DEFAULT);
  await api.caughtUp('absence');
  const { pageBytesMax } = admission.limits;
  await admission.sendPage(response.type('json'), async () => {
    const [page, state] = await Promise.all([pageOf(), api.state()]);
    const head = {
      success: true,
      // mutation point: report-root
      merkle_root: state.root,
      state_size: state.size,
      count: page.count,
      next_cursor: page.next === null ? null : cursorAfter(page.next),
    };
    return Buffer.from(`${JSON.stringify(head).slice(0, -1)}${page.text}}`);
  });

  async function pageOf(): Promise<{
    readonly count: number;
    readonly next: string | null;
    readonly text: string;
  }> {
    if (query.count === '1') {
      const { keys, next } = await api.keys(listed, COUNTED_MAX);
      return { count: keys.length, next, text: '' };
    }
    if (query.keys === '1') {
      const { keys, next } = await api.keys(listed, limit);
      return { count: keys.length, next, text: `,"keys":${JSON.stringify(keys)}` };
    }
    // mutation point: page-of-entries
    const { entries, unreadable, next } = await api.entries(
      listed,
      limit,
      pageBytesMax,
      isLenient(response.req),
    );
    const omitted = unreadable === undefined ? '' : `,"unreadable":${JSON.stringify(unreadable)}`;
    return {
      count: entries.length,
      next,
      text: `,"entries":[${entries.map(entryText).join(',')}]${omitted}`,
    };
  }
}

/** Whether the client would rather have the readable values than an error. @see RFC 7240, section 4.4 */
export function isLenient(request: Request): boolean {
  return /\bhandling="?lenient\b/i.test(request.get('prefer') ?? '');
}

function listedBy(query: StateQuery): Listed {
  const isReverse = query.reverse === '1';
  const { start, end } = query;
  if (start !== undefined && end !== undefined && Buffer.compare(Buffer.from(start), Buffer.from(end)) >= 0)
    throw refused(
      'start must be less than end, by the order of their UTF-8 bytes. For the last keys first, use reverse=1.',
    );
  const asked: KeyRange = { from: bytesOf(start), to: bytesOf(end) };
  const last = lastOf(query);
  const left =
    last === null ? ALL_KEYS : isReverse ? { from: null, to: Buffer.from(last) } : keysBehind(last);
  const range = inBoth(inBoth(asked, keysWithPrefix(query.prefix ?? '')), left);
  return { ...range, isReverse, areReserved: query.reserved === '1' };
}

/** The key after which the listing begins or continues; null: at the first one. */
function lastOf({ cursor, after }: StateQuery): string | null {
  if (cursor === undefined) return after ?? null;
  if (after !== undefined) throw refused('cursor and after cannot be combined.');
  const key = keyOfCursor(cursor);
  if (key !== null) return key;
  throw refused('cursor must be the next_cursor of an earlier page. To start after a key, use after.');
}

function bytesOf(key: string | undefined): Uint8Array | null {
  return key === undefined ? null : Buffer.from(key);
}

function refused(detail: string): HttpProblem {
  return new HttpProblem('bad-request', `Query: ${detail}`);
}
