/** Defines the options of a link fault that select requests by their content, and tests a request against them. */
import { z } from 'zod';
import type { ProxiedRequest } from '../../core/link.ts';
import { fitsTag, removeTags } from '../../core/util/mask-tags.ts';
import { NO_BACKSPACE } from '../../core/util/settings-text.ts';
import { toWildcardSource } from '../../core/util/wildcard.ts';

export const CONTENT_FILTERS = {
  request: z
    .string()
    .min(1)
    .max(2_000)
    .optional()
    .describe('Only requests with this name are affected, such as `INSERT INTO orders` or `BLMOVE`.'),
  match: z
    .string()
    .max(2_000)
    .refine(isValidRegExp, 'must be a valid regular expression')
    .check(NO_BACKSPACE)
    .optional()
    .describe('Only requests whose first 8 KiB match this regular expression are affected.'),
  http: z
    .string()
    .regex(/^([A-Z]+|\*) \/\S{0,2000}$/, 'must be a method and a path, like POST /orders/*')
    .optional()
    .describe(
      'Only HTTP requests with this method and path are affected. A `*` matches any text, and a `•` one character.',
    ),
  bytes: z
    .int()
    .min(1)
    .max(Number.MAX_SAFE_INTEGER)
    .optional()
    .describe("Only requests of this size in bytes are affected. The link's TLS then stays unopened."),
};

export type ContentFilters = z.output<z.ZodObject<typeof CONTENT_FILTERS>>;

/** Creates a function that returns whether a request passes all of the filters. */
export function createRequestTest(filters: ContentFilters): (request: ProxiedRequest) => boolean {
  const { request: name, match, http, bytes: size } = filters;
  const sources = [match, http === undefined ? undefined : toRequestLinePattern(removeTags(http))];
  const patterns = sources.filter((source) => source !== undefined).map((source) => new RegExp(source, 's'));

  return ({ text, bytes, message }) => {
    if (size !== undefined && bytes !== size) return false;
    if (name !== undefined && message?.name !== name) return false;
    return patterns.every((pattern) => pattern.test(text)) && (http === undefined || fitsTags(text, http));
  };
}

function fitsTags(requestText: string, httpFilter: string): boolean {
  const [, path = ''] = requestText.split(/[ ?]/, 2);
  const segments = path.split('/');
  return httpFilter.split('/').every((label, index) => fitsTag(segments[index] ?? '', label));
}

/**
 * Converts a method and a path, such as `POST /orders/*`, to the source of a regular expression that matches the first
 * line of such an HTTP request, with or without a query string.
 */
function toRequestLinePattern(httpFilter: string): string {
  const methodAndPath = toWildcardSource(httpFilter, '\\S*');
  return `^${methodAndPath}(\\?\\S*)? HTTP/(1\\.[01]|2)\\r\\n`;
}

function isValidRegExp(source: string): boolean {
  try {
    // The constructor throws if the source is invalid.
    new RegExp(source, 's');
    return true;
  } catch {
    return false;
  }
}
