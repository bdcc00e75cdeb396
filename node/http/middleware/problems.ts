/**
 * Turns every failure into one RFC 9457 problem. Routes throw an HttpProblem. Any other error is translated here, so
 * that all failures look alike and no internals leak.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { ErrorRequestHandler, RequestHandler } from 'express';
import type { z } from 'zod';
import {
  HttpProblem,
  NodeCatchingUpError,
  NodeHealingError,
  NodeStoppingError,
  StorageFailedError,
} from '../../errors.ts';
import type { Logger } from '../../ports.ts';
import { setSecurityHeaders } from './security-headers.ts';

const PROBLEM_TYPE = 'application/problem+json; charset=utf-8';
/** How long a refused upload may pause, and go on. Guesses; nginx allows 5 s and 30 s. */
const LINGER_IDLE_MS = 1_000;
const LINGER_MS_MAX = 10_000;

/** The first problems of a schema check, as one sentence that tells the caller what to correct. */
export function describeIssues(issues: readonly z.core.$ZodIssue[]): string {
  const shown = issues.slice(0, 5).map((issue) => {
    const path = issue.path.map(String).join('.');
    const first = issue.code === 'invalid_union' ? issue.errors[0]?.[0] : undefined;
    return `${path === '' ? '' : `${path}: `}${first?.message ?? issue.message}`;
  });
  const hidden = issues.length - shown.length;
  return clip(shown.join('; ') + (hidden > 0 ? `; and ${hidden} more` : ''));
}

/** Mount it behind all routes. */
export const unknownRoute: RequestHandler = ({ path }) => {
  const hint = path.startsWith('/api/lattice/state/')
    ? ' A slash in a key is %2F. If a proxy decodes that, use /api/lattice/entry.'
    : '';
  throw new HttpProblem(
    'unknown-route',
    `There is no route ${path.slice(0, 200)}; see /openapi.json.${hint}`,
  );
};

/** The app's error handler. If an answer has already begun, Express closes the connection instead. */
export function problemHandler(
  logger: Logger,
  onProblem?: (problem: HttpProblem, from?: string) => void,
): ErrorRequestHandler {
  return (error: unknown, request, response, next) => {
    const problem = problemOf(error);
    onProblem?.(problem, request.socket.remoteAddress);
    if (problem.slug === 'internal') {
      logger.error('request failed', {
        method: request.method,
        path: clip(request.url.split('?', 1)[0] ?? ''),
        error: describe(error),
      });
    }
    if (response.headersSent) return next(error);
    response.removeHeader('ETag');
    sendProblem(response, problem);
  };
}

/** Needs no Express, because the server also refuses requests before the app exists. */
export function sendProblem(response: ServerResponse, problem: HttpProblem): void {
  const { req: request } = response;
  const text = problem.text();
  response.statusCode = problem.status;
  setSecurityHeaders(response);
  response.setHeaders(new Map(Object.entries(problem.headers)));
  response.setHeader('Content-Type', PROBLEM_TYPE).setHeader('Content-Length', Buffer.byteLength(text));
  // Node closes the connection if it never asked for the body, and the client may have begun to send it anyway.
  const willClose =
    !response.shouldKeepAlive || problem.headers['Connection'] === 'close' || awaitsContinue(request);
  if (willClose && !request.complete && !request.readableEnded) {
    response.write(text);
    endAfterUpload(response);
  } else response.end(text);
}

/** Whether the client has sent `Expect: 100-continue`. The server refuses every other expectation. */
export function awaitsContinue({ headers, httpVersion }: IncomingMessage): boolean {
  return headers.expect !== undefined && httpVersion === '1.1';
}

/**
 * A lingering close (RFC 9112, 9.6): drops the rest of the body first. A close with unread data resets the connection,
 * and the client would get EPIPE instead of the answer.
 */
function endAfterUpload(response: ServerResponse): void {
  const end = (): void => void response.end();
  const idle = setTimeout(end, LINGER_IDLE_MS);
  const limit = setTimeout(end, LINGER_MS_MAX);
  response.once('close', () => [idle, limit].forEach(clearTimeout));
  response.req
    .on('data', () => idle.refresh())
    .once('end', end)
    .resume();
}

/** A problem as raw HTTP, for requests that Node could not parse (broken framing, oversized headers). */
export function rawProblem(problem: HttpProblem): string {
  const body = problem.text();
  return [
    `HTTP/1.1 ${problem.status} ${problem.body().title}`,
    `Content-Type: ${PROBLEM_TYPE}`,
    `Content-Length: ${Buffer.byteLength(body)}`,
    'Connection: close',
    '',
    body,
  ].join('\r\n');
}

/** The answer of a stopping node. It says that nothing was written only if that is certain. */
export function stoppingProblem({ mayBeWritten }: Pick<NodeStoppingError, 'mayBeWritten'>): HttpProblem {
  return new HttpProblem('stopping', 'The node is stopping. Use another node.', {
    headers: { Connection: 'close', 'Retry-After': '1' },
    extra: mayBeWritten ? {} : { accepted: false },
  });
}

function problemOf(error: unknown): HttpProblem {
  if (error instanceof HttpProblem) return error;
  if (!(error instanceof Error))
    return new HttpProblem('internal', 'An error in the node prevented an answer. Its log has the details.');
  const status = 'status' in error && typeof error.status === 'number' ? error.status : null;
  if (error instanceof URIError) {
    return new HttpProblem('invalid-encoding', 'The path is not valid percent-encoded UTF-8.');
  }
  if (error instanceof NodeStoppingError) return stoppingProblem(error);
  if (error instanceof NodeHealingError || error instanceof NodeCatchingUpError) {
    return new HttpProblem(error.code, `${error.message}. Use another node.`, {
      headers: { 'Retry-After': '1' },
    });
  }
  if (error instanceof StorageFailedError) {
    if (error.code === 'DISK_RESERVE') {
      const detail = `Nothing was written: ${error.detail} Only a few deletes fit at a time. Or enlarge the disk.`;
      return new HttpProblem('storage-full', detail, { extra: { accepted: false } });
    }
    return codesOf(error).includes('ENOSPC')
      ? new HttpProblem(
          'storage-full',
          'The disk is full. The write is not acknowledged. The node retries it when there is room.',
        )
      : new HttpProblem('storage-failed', 'The disk failed, so the write is not acknowledged.');
  }
  if (status !== null && status >= 400 && status < 500)
    return new HttpProblem('bad-request', clip(error.message));
  return new HttpProblem('internal', 'An error in the node prevented an answer. Its log has the details.');
}

/** The codes of an error and of its causes, outermost first. */
function codesOf(error: Error): readonly string[] {
  const codes: string[] = [];
  let at: unknown = error;
  for (let depth = 0; depth < 5 && at instanceof Error; depth += 1) {
    if ('code' in at && typeof at.code === 'string') codes.push(at.code);
    at = at.cause;
  }
  return codes;
}

function describe(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}

function clip(text: string): string {
  return text.length <= 500 ? text : `${text.slice(0, 500)}…`;
}
