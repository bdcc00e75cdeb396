/** Express middleware that handles the HTTP methods that a path does not support. Every route ends with it. */
import type { RequestHandler } from 'express';
import { HttpProblem } from '../../errors.ts';

/**
 * Creates the last handler of a path. The handler responds to OPTIONS with the allowed methods, and to any other method
 * that reaches it with 405.
 *
 * @param allowedMethods The methods that the path's earlier handlers serve, such as `GET, HEAD`.
 */
export function rejectMethodsExcept(allowedMethods: string): RequestHandler {
  return (request, response) => {
    const headers = { Allow: `${allowedMethods}, OPTIONS` };
    if (request.method !== 'OPTIONS') {
      const detail = `This path does not support ${request.method}; use ${allowedMethods}.`;
      throw new HttpProblem('method-not-allowed', detail, { headers });
    }
    response.set(headers).status(204).end();
  };
}
