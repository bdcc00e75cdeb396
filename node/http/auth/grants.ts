/**
 * Remembers the checks that each open request has passed, and repeats them after a reload. So a stream, a long poll, a
 * backup or an upload ends as soon as its token or certificate no longer allows it.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Prefixes } from './tokens.ts';
import { assertCovered, type ReaderCheck, type WriterCheck } from './auth.ts';

type Checks = ReaderCheck & WriterCheck;
type Request = IncomingMessage & { readonly res?: ServerResponse };

/** The same checks, and `recheck`, which closes each of these connections whose request would be refused now. */
export function withGrants(checks: Checks): Checks & { recheck(sockets: Iterable<Socket>): void } {
  // A connection serves one request at a time, also when its client pipelines.
  const open = new WeakMap<Socket, { readonly request: Request; readonly repeats: (() => unknown)[] }>();
  const remember = (request: Request, repeat: () => unknown): void => {
    const known = open.get(request.socket);
    if (known?.request === request) known.repeats.push(repeat);
    else open.set(request.socket, { request, repeats: [repeat] });
  };
  const granted = <T>(request: Request, check: () => T): T => {
    const result = check();
    remember(request, check);
    return result;
  };
  const assertStillWriter = (request: Request, prefixes: Prefixes): void => {
    const now = checks.assertWriter(request);
    for (const prefix of prefixes) assertCovered(now, prefix);
  };
  return {
    ...checks,
    assertReader: (request, path) => granted(request, () => checks.assertReader(request, path)),
    assertReaderOfAll: (request) => granted(request, () => checks.assertReaderOfAll(request)),
    assertOperator: (request) => granted(request, () => checks.assertOperator(request)),
    assertWriter: (request) => {
      const prefixes = checks.assertWriter(request);
      remember(request, () => assertStillWriter(request, prefixes));
      return prefixes;
    },
    recheck: (sockets) => {
      for (const socket of sockets) {
        const known = open.get(socket);
        if (known !== undefined && isRevocable(known.request) && !known.repeats.every(succeeds))
          socket.destroy();
      }
    },
  };
}

/** A write that has arrived may be applied already, so its client gets the answer. */
function isRevocable({ method, complete, res }: Request): boolean {
  return res?.writableEnded !== true && (method === 'GET' || !complete);
}

/** Whether the check throws nothing. */
export function succeeds(check: () => unknown): boolean {
  try {
    check();
    return true;
  } catch {
    return false;
  }
}
