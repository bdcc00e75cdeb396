/**
 * Parses the headers of conditional requests, If-Match and If-None-Match (RFC 9110, section 13), for the routes of the
 * HTTP API. Each header contains either `*` or a list of quoted entity tags. In this API, an entity tag is the version
 * of a key or the Merkle root of the whole state.
 */
import type { Precondition } from '../../protocol/inputs-effects.ts';
import { HttpProblem } from '../../errors.ts';
import type { RequestHead } from './head.ts';

const MAX_TAGS = 64;
/**
 * Matches one element of the list and the comma after it. Group 1 is the optional `W/` that marks a weak tag. Group 2
 * is the text between the quotes, which may contain commas but no quotes.
 */
const TAG_PATTERN = /[ \t]*(W\/)?"([\x21\x23-\x7e\x80-\xff]*)"[ \t]*(,|$)/y;
/** Matches an empty element, which a list may contain (RFC 9110, section 5.6.1). */
const EMPTY_ELEMENT_PATTERN = /[ \t]*(,|$)/y;

/** The content of a conditional header: the tags without their quotes, `*`, or null if the header is absent. */
export type EntityTags = readonly string[] | '*' | null;

/** Returns the value of the `ETag` header for a key's version or a Merkle root. */
export function formatEtag(version: string): string {
  return `"${version}"`;
}

/** Parses If-None-Match. Weak tags are included, because RFC 9110 requires the weak comparison for this header. */
export function parseIfNoneMatch(request: RequestHead): EntityTags {
  const header = request.headers['if-none-match'];
  return header === undefined ? null : parseTags('If-None-Match', header, 'weak');
}

/**
 * Parses If-Match. Weak tags are omitted, because this header uses the strong comparison, in which weak tags never
 * match.
 */
export function parseIfMatch(request: RequestHead): EntityTags {
  const header = request.headers['if-match'];
  return header === undefined ? null : parseTags('If-Match', header, 'strong');
}

/** Returns the precondition of a write, or null if the request has neither If-Match nor If-None-Match. */
export function parsePrecondition(request: RequestHead): Precondition | null {
  const ifMatchTags = parseIfMatch(request);
  const ifNoneMatchTags = parseIfNoneMatch(request);
  if (ifMatchTags === null && ifNoneMatchTags === null) return null;

  return {
    ...(ifMatchTags === null ? {} : { ifMatch: ifMatchTags }),
    ...(ifNoneMatchTags === null ? {} : { ifNoneMatch: ifNoneMatchTags }),
  };
}

/**
 * Returns a hint to append to the message of a failed precondition if If-Match contains a weak tag. Otherwise, returns
 * an empty string.
 */
export function getWeakTagHint({ headers }: RequestHead): string {
  const hasWeakTag = /(^|[\t ,])W\//.test(headers['if-match'] ?? '');
  if (!hasWeakTag) return '';
  return ' A weak tag (W/"…") never matches If-Match (RFC 9110, 13.1.1): send it without W/.';
}

/** Returns whether the header lists this tag or is `*`. An absent header matches no tag. */
export function matchesEtag(tags: EntityTags, tag: string): boolean {
  if (tags === null) return false;
  return tags === '*' || tags.includes(tag);
}

function parseTags(
  headerName: string,
  header: string,
  comparison: 'weak' | 'strong',
): Exclude<EntityTags, null> {
  if (header.trim() === '*') return '*';

  const tags: string[] = [];
  let position = 0;
  for (let elementCount = 0; position < header.length; elementCount += 1) {
    if (elementCount >= MAX_TAGS) {
      throw new HttpProblem(
        'bad-request',
        `${headerName}: the header has more than ${MAX_TAGS} entity tags. Send fewer tags.`,
      );
    }

    const tagMatch = matchAtPosition(TAG_PATTERN, header, position);
    const elementMatch = tagMatch ?? matchAtPosition(EMPTY_ELEMENT_PATTERN, header, position);
    if (elementMatch === null) {
      throw new HttpProblem(
        'bad-request',
        `${headerName}: must be * or a comma-separated list of entity tags, each in double quotes.`,
      );
    }

    if (tagMatch !== null) {
      const isWeakTag = tagMatch[1] !== undefined;
      const tag = tagMatch[2] ?? '';
      if (comparison === 'weak' || !isWeakTag) tags.push(tag);
    }
    position += elementMatch[0].length;
  }
  return tags;
}

function matchAtPosition(stickyPattern: RegExp, text: string, position: number): RegExpExecArray | null {
  stickyPattern.lastIndex = position;
  return stickyPattern.exec(text);
}
