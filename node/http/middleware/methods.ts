/** Middleware for the methods that a path does not support. */
import type { RequestHandler } from 'express';
import { HttpProblem } from '../../errors.ts';

/** The last handler of a path: answers OPTIONS with the allowed methods, and any other method with 405. */
export function onlyMethods(allow: string): RequestHandler {
  return (request, response) => {
    const headers = { Allow: `${allow}, OPTIONS` };
    if (request.method !== 'OPTIONS') {
      const detail = `This path does not support ${request.method}; use ${allow}.`;
      throw new HttpProblem('method-not-allowed', detail, { headers });
    }
    response.set(headers).status(204).end();
  };
}
