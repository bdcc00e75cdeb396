/**
 * Turns every failure of a request into a problem, which is a JSON error response as defined in RFC 9457. The app and
 * the HTTP server both send their errors through this file.
 *
 * Routes throw an `HttpProblem` for expected failures. Any other error is translated here, so that all error responses
 * have the same format and reveal no internal details.
 *
 * This folder holds the Express middleware that the routes share. Read this file first, then methods.ts for unsupported
 * HTTP methods, and security-headers.ts for the headers of every response.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { ErrorRequestHandler, Request, RequestHandler } from 'express';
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

const PROBLEM_CONTENT_TYPE = 'application/problem+json; charset=utf-8';
/**
 * After refusing an upload, the server lingers: it reads and discards the rest of the upload before it closes the
 * connection. It stops lingering if the upload pauses for this long. The value is a guess. nginx allows 5 s.
 */
const LINGER_IDLE_TIMEOUT_MS = 1_000;
/** How long the server lingers in total. The value is a guess. nginx allows 30 s. */
const MAX_LINGER_MS = 10_000;

const MAX_REPORTED_ISSUES = 5;
const MAX_QUOTED_PATH_LENGTH = 200;
const MAX_TEXT_LENGTH = 500;
/** How many errors of a chain of causes are searched for error codes. */
const MAX_CAUSE_DEPTH = 5;

/** Describes the first few issues of a failed zod validation in one line, so that the client knows what to correct. */
export function describeValidationIssues(issues: readonly z.core.$ZodIssue[]): string {
  const descriptions = issues.slice(0, MAX_REPORTED_ISSUES).map(describeIssue);
  const omittedCount = issues.length - descriptions.length;
  const omissionNote = omittedCount > 0 ? `; and ${omittedCount} more` : '';
  return truncate(descriptions.join('; ') + omissionNote);
}

/** Responds with 404. Mount this handler after all routes. */
export const rejectUnknownRoute: RequestHandler = ({ path }) => {
  const hint = path.startsWith('/api/lattice/state/')
    ? ' Encode a slash in a key as %2F. If a proxy decodes %2F, use /api/lattice/entry?key=KEY instead.'
    : '';
  throw new HttpProblem(
    'unknown-route',
    `There is no route ${path.slice(0, MAX_QUOTED_PATH_LENGTH)}. /openapi.json lists all routes.${hint}`,
  );
};

/** Converts the failure of a request to a problem, and logs the failure if it is unexpected. */
export type ReportProblem = (error: unknown, request: Request) => HttpProblem;

/** @param onProblem Called for every problem, even if the problem can no longer be sent. */
export function createProblemReporter(
  logger: Logger,
  onProblem?: (problem: HttpProblem, clientAddress?: string) => void,
): ReportProblem {
  return (error, request) => {
    const problem = toHttpProblem(error);
    onProblem?.(problem, request.socket.remoteAddress);

    if (problem.slug === 'internal') {
      const pathWithoutQuery = request.url.split('?', 1)[0] ?? '';
      logger.error('request failed', {
        method: request.method,
        path: truncate(pathWithoutQuery),
        error: formatErrorWithStack(error),
      });
    }
    return problem;
  };
}

/** Creates the app's error handler, which sends each error as a problem. */
export function createProblemHandler(reportProblem: ReportProblem): ErrorRequestHandler {
  return (error: unknown, request, response, next) => {
    const problem = reportProblem(error, request);

    // If the response has already begun, the default handler of Express closes the connection instead.
    if (response.headersSent) return next(error);

    response.removeHeader('ETag');
    sendProblem(response, problem);
  };
}

/**
 * Sends a problem. The function does not use Express, because the server also refuses requests before the app exists.
 */
export function sendProblem(response: ServerResponse, problem: HttpProblem): void {
  const request = response.req;
  const body = problem.toJsonText();
  response.statusCode = problem.status;
  setSecurityHeaders(response);
  response.setHeaders(new Map(Object.entries(problem.headers)));
  response.setHeader('Content-Type', PROBLEM_CONTENT_TYPE);
  response.setHeader('Content-Length', Buffer.byteLength(body));

  // Node.js also closes the connection if the client still waits for `100 Continue`. Such a client may have begun to
  // send its body anyway.
  const willCloseConnection =
    !response.shouldKeepAlive || problem.headers['Connection'] === 'close' || isWaitingForContinue(request);
  const isUploadUnfinished = !request.complete && !request.readableEnded;
  if (willCloseConnection && isUploadUnfinished) {
    response.write(body);
    endResponseAfterUpload(response);
  } else {
    response.end(body);
  }
}

/**
 * Returns whether the client has sent `Expect: 100-continue`. The header's value needs no check, because the server
 * refuses every other expectation.
 */
export function isWaitingForContinue({ headers, httpVersion }: IncomingMessage): boolean {
  return headers.expect !== undefined && httpVersion === '1.1';
}

/**
 * Formats a problem as a complete HTTP response. The server writes this text to the socket if Node.js could not parse
 * the request, for example because its framing is broken or its headers are too large.
 */
export function formatRawProblemResponse(problem: HttpProblem): string {
  const body = problem.toJsonText();
  return [
    `HTTP/1.1 ${problem.status} ${problem.toResponseBody().title}`,
    `Content-Type: ${PROBLEM_CONTENT_TYPE}`,
    `Content-Length: ${Buffer.byteLength(body)}`,
    'Connection: close',
    '',
    body,
  ].join('\r\n');
}

/**
 * Creates the response of a node that is stopping. If it is certain that nothing was written, the response includes
 * `accepted: false`.
 */
export function createStoppingProblem({
  mayBeWritten,
}: Pick<NodeStoppingError, 'mayBeWritten'>): HttpProblem {
  return new HttpProblem('stopping', 'The node is stopping. Use another node.', {
    headers: { Connection: 'close', 'Retry-After': '1' },
    extra: mayBeWritten ? {} : { accepted: false },
  });
}

function describeIssue(issue: z.core.$ZodIssue): string {
  const path = issue.path.map(String).join('.');
  const pathPrefix = path === '' ? '' : `${path}: `;

  // The message of a failed union is not specific, so the first issue of the union's first alternative replaces it.
  const firstAlternativeIssue = issue.code === 'invalid_union' ? issue.errors[0]?.[0] : undefined;
  const message = firstAlternativeIssue?.message ?? issue.message;
  return `${pathPrefix}${message}`;
}

/**
 * Discards the rest of the request body before it ends the response. RFC 9112, section 9.6, describes this "lingering
 * close". Closing a socket with unread data resets the connection, so the client would get EPIPE instead of the
 * response.
 */
function endResponseAfterUpload(response: ServerResponse): void {
  const endResponse = (): void => {
    response.end();
  };
  const idleTimer = setTimeout(endResponse, LINGER_IDLE_TIMEOUT_MS);
  const deadlineTimer = setTimeout(endResponse, MAX_LINGER_MS);
  response.once('close', () => {
    clearTimeout(idleTimer);
    clearTimeout(deadlineTimer);
  });

  const request = response.req;
  request.on('data', () => idleTimer.refresh());
  request.once('end', endResponse);
  request.resume();
}

function toHttpProblem(error: unknown): HttpProblem {
  if (error instanceof HttpProblem) return error;
  if (!(error instanceof Error)) return createInternalProblem();

  if (error instanceof URIError) {
    return new HttpProblem(
      'invalid-encoding',
      'The path is not valid percent-encoded UTF-8. Encode a literal % as %25.',
    );
  }
  if (error instanceof NodeStoppingError) return createStoppingProblem(error);
  // In both cases, the node lacks records that it still has to fetch from the other members.
  if (error instanceof NodeHealingError || error instanceof NodeCatchingUpError) {
    return new HttpProblem(error.code, `${error.message}. Use another node.`, {
      headers: { 'Retry-After': '1' },
    });
  }
  if (error instanceof StorageFailedError) return toStorageProblem(error);
  if (hasClientErrorStatus(error)) return new HttpProblem('bad-request', truncate(error.message));
  return createInternalProblem();
}

function toStorageProblem(error: StorageFailedError): HttpProblem {
  // The node has refused the write in advance, to keep a reserve of free space on the disk.
  if (error.code === 'DISK_RESERVE') {
    const detail =
      `Nothing was written: ${error.detail} Send only a few deletes at a time, because deletes also need disk ` +
      'space. Alternatively, enlarge the disk.';
    return new HttpProblem('storage-full', detail, { extra: { accepted: false } });
  }

  if (listErrorCodes(error).includes('ENOSPC')) {
    return new HttpProblem(
      'storage-full',
      'The node’s disk is full, so the write is not acknowledged. The write may still take effect, because ' +
        'the node retries it when there is room. Free space on the disk, or enlarge the disk.',
    );
  }
  return new HttpProblem(
    'storage-failed',
    'The node could not write to its disk, so the write is not acknowledged, although it may still take ' +
      'effect. Check the node’s disk and log, and use another node in the meantime.',
  );
}

function createInternalProblem(): HttpProblem {
  return new HttpProblem(
    'internal',
    'The request failed because of an internal error in the node. Please report the error with the details ' +
      'from the node’s log.',
  );
}

/** Returns whether the error has a `status` in the 4xx range, which is how Express marks a client's mistakes. */
function hasClientErrorStatus(error: Error): boolean {
  if (!('status' in error) || typeof error.status !== 'number') return false;
  return error.status >= 400 && error.status < 500;
}

/** Returns the codes of an error and of its causes, starting with the outermost error. */
function listErrorCodes(error: Error): readonly string[] {
  const codes: string[] = [];
  let currentError: unknown = error;
  for (let depth = 0; depth < MAX_CAUSE_DEPTH && currentError instanceof Error; depth += 1) {
    if ('code' in currentError && typeof currentError.code === 'string') codes.push(currentError.code);
    currentError = currentError.cause;
  }
  return codes;
}

function formatErrorWithStack(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.stack ?? error.message;
}

function truncate(text: string): string {
  return text.length <= MAX_TEXT_LENGTH ? text : `${text.slice(0, MAX_TEXT_LENGTH)}…`;
}
