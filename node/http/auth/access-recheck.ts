/**
 * Remembers the access checks that each request in progress has passed, so that the app can repeat them after the
 * settings have been reloaded. A long-running request, such as a stream or an upload, therefore ends as soon as its
 * token or certificate is no longer accepted.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { KeyPrefixes } from './tokens.ts';
import { assertKeyIsWritable, type ReadAccessChecks, type WriteAccessChecks } from './auth.ts';

type AccessChecks = ReadAccessChecks & WriteAccessChecks;

/** Express attaches the response to each request as `res`. */
type RequestWithResponse = IncomingMessage & { readonly res?: ServerResponse };

export interface RecheckableAccessChecks extends AccessChecks {
  /** Repeats the checks of the current request on each socket, and closes the socket if a check now fails. */
  recheck(sockets: Iterable<Socket>): void;
}

/** A request and the checks that it has passed. */
interface CheckedRequest {
  readonly request: RequestWithResponse;
  /** Each function repeats one check, and throws if the check fails. */
  readonly passedChecks: (() => unknown)[];
}

/** Wraps the access checks so that they remember each success, and adds the method `recheck`. */
export function makeChecksRecheckable(checks: AccessChecks): RecheckableAccessChecks {
  // One entry per socket is enough. A connection serves one request at a time, even if its client pipelines requests.
  const latestRequestBySocket = new WeakMap<Socket, CheckedRequest>();

  const rememberCheck = (request: RequestWithResponse, check: () => unknown): void => {
    const latest = latestRequestBySocket.get(request.socket);
    if (latest?.request === request) latest.passedChecks.push(check);
    else latestRequestBySocket.set(request.socket, { request, passedChecks: [check] });
  };

  const runAndRemember = <T>(request: RequestWithResponse, check: () => T): T => {
    const result = check();
    rememberCheck(request, check);
    return result;
  };

  /** Throws unless the client may still write every prefix that it was allowed to write when the request began. */
  const assertCanStillWrite = (request: RequestWithResponse, originalPrefixes: KeyPrefixes): void => {
    const currentPrefixes = checks.authorizeWrite(request);
    for (const prefix of originalPrefixes) assertKeyIsWritable(currentPrefixes, prefix);
  };

  return {
    ...checks,
    assertCanRead: (request, path) => runAndRemember(request, () => checks.assertCanRead(request, path)),
    assertCanReadAllKeys: (request) => runAndRemember(request, () => checks.assertCanReadAllKeys(request)),
    authorizeOperator: (request) => runAndRemember(request, () => checks.authorizeOperator(request)),
    authorizeWrite: (request) => {
      const writablePrefixes = checks.authorizeWrite(request);
      rememberCheck(request, () => assertCanStillWrite(request, writablePrefixes));
      return writablePrefixes;
    },
    recheck: (sockets) => {
      for (const socket of sockets) {
        const latest = latestRequestBySocket.get(socket);
        if (latest === undefined || !canAbortRequest(latest.request)) continue;

        const isStillAllowed = latest.passedChecks.every(passesCheck);
        if (!isStillAllowed) socket.destroy();
      }
    },
  };
}

/** Runs the check, and returns true unless it throws. */
export function passesCheck(check: () => unknown): boolean {
  try {
    check();
    return true;
  } catch {
    return false;
  }
}

/**
 * Returns whether the request is a GET or an upload that is still in progress. A write that has arrived completely is
 * never aborted, because it may already have been applied and its client should learn the result.
 */
function canAbortRequest(request: RequestWithResponse): boolean {
  const hasResponseEnded = request.res?.writableEnded === true;
  if (hasResponseEnded) return false;

  return request.method === 'GET' || !request.complete;
}
