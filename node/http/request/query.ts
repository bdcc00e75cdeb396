/**
 * Reads query strings strictly: every parameter once, none unknown, percent encoding valid. Otherwise a misspelt
 * `wiat=30` or a second `mode=` would pass unnoticed.
 */
import type { IncomingMessage } from 'node:http';
import type { RequestHandler } from 'express';
import type { z } from 'zod';
import { HttpProblem } from '../../errors.ts';
import { describeIssues } from '../middleware/problems.ts';
import { NoQuery } from '../schemas.ts';

/** Middleware for routes that take no parameters. */
export const noQuery: RequestHandler = (request, _response, next) => {
  parseQuery(request, NoQuery);
  next();
};

/** @throws HttpProblem if the query does not fit the schema */
export function parseQuery<S extends z.ZodType>(request: IncomingMessage, schema: S): z.infer<S> {
  const parsed = schema.safeParse(Object.fromEntries(parametersOf(request)));
  if (!parsed.success) throw new HttpProblem('bad-request', `Query: ${describeIssues(parsed.error.issues)}`);
  return parsed.data;
}

/** The only parser of queries, so that the check of rights and the route see the same. @throws HttpProblem */
export function parametersOf(request: IncomingMessage): ReadonlyMap<string, string> {
  const given = new Map<string, string>();
  const url = request.url ?? '';
  const mark = url.indexOf('?');
  const parts = mark < 0 ? [] : url.slice(mark + 1).split('&');
  for (const part of parts) {
    if (part === '') continue;
    const equals = part.indexOf('=');
    const name = decode(equals < 0 ? part : part.slice(0, equals));
    if (given.has(name))
      throw new HttpProblem('bad-request', `The query parameter ${name.slice(0, 80)} is given twice.`);
    given.set(name, equals < 0 ? '' : decode(part.slice(equals + 1)));
  }
  return given;
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text.replaceAll('+', ' '));
  } catch {
    throw new HttpProblem('invalid-encoding', 'The query is not valid percent-encoded UTF-8.');
  }
}
