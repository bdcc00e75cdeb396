/**
 * Parses query strings strictly for the routes and access checks of the HTTP API. A query is refused if it repeats a
 * parameter, has an unknown parameter, or contains invalid percent-encoding. With a lenient parser, a misspelt
 * `wiat=30` or a second `mode=` would go unnoticed.
 */
import type { RequestHandler } from 'express';
import type { z } from 'zod';
import { HttpProblem } from '../../errors.ts';
import type { RequestHead } from './head.ts';
import { describeValidationIssues } from '../middleware/problems.ts';
import { NoQuery } from '../schemas.ts';

/** An error message quotes at most this many characters of a parameter's name. */
const MAX_QUOTED_NAME_LENGTH = 80;

/** Express middleware for routes that take no query parameters. It refuses a request that has any. */
export const rejectQueryParameters: RequestHandler = (request, _response, next) => {
  parseQuery(request, NoQuery);
  next();
};

/** Returns the request's query parameters. Throws an HttpProblem if they do not match the schema. */
export function parseQuery<S extends z.ZodType>(request: RequestHead, schema: S): z.infer<S> {
  const parameters = Object.fromEntries(parseQueryParameters(request));
  const result = schema.safeParse(parameters);
  if (!result.success)
    throw new HttpProblem('bad-request', `Query: ${describeValidationIssues(result.error.issues)}`);
  return result.data;
}

/**
 * Splits the query string into decoded names and values. No other code parses query strings, so the access checks and
 * the routes always see the same parameters.
 *
 * @throws HttpProblem if a parameter appears twice or its percent-encoding is invalid.
 */
export function parseQueryParameters(request: RequestHead): ReadonlyMap<string, string> {
  const parameters = new Map<string, string>();
  const url = request.url ?? '';
  const separatorIndex = url.indexOf('?');
  if (separatorIndex < 0) return parameters;

  const queryString = url.slice(separatorIndex + 1);
  for (const pair of queryString.split('&')) {
    if (pair === '') continue;

    const equalsIndex = pair.indexOf('=');
    const hasValue = equalsIndex >= 0;
    const name = decodeQueryComponent(hasValue ? pair.slice(0, equalsIndex) : pair);
    if (parameters.has(name)) {
      const shownName = name.slice(0, MAX_QUOTED_NAME_LENGTH);
      throw new HttpProblem(
        'bad-request',
        `The query parameter ${shownName} is given twice. Send it only once.`,
      );
    }

    const value = hasValue ? decodeQueryComponent(pair.slice(equalsIndex + 1)) : '';
    parameters.set(name, value);
  }
  return parameters;
}

function decodeQueryComponent(text: string): string {
  try {
    return decodeURIComponent(text.replaceAll('+', ' '));
  } catch {
    throw new HttpProblem(
      'invalid-encoding',
      'The query is not valid percent-encoded UTF-8. Encode a literal % as %25.',
    );
  }
}
