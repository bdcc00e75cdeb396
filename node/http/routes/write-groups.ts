/**
 * Serves groups of independent writes that share one request. If one of them is invalid or forbidden, the whole request
 * is refused. Otherwise each write runs like a request of its own to `POST /api/lattice/entry`, and its response is
 * sent as one line as soon as it is known.
 */
import type { Request, Response } from 'express';
import { HttpProblem } from '../../errors.ts';
import type { Precondition, WriteEntry } from '../../protocol/inputs-effects.ts';
import { isReserved } from '../../protocol/state/reserved.ts';
import type { Backpressure } from '../admission/backpressure.ts';
import { validateBody } from '../request/body.ts';
import { parsePrecondition } from '../request/etags.ts';
import type { RequestHead, ResponseHead } from '../request/head.ts';
import type { ExactJson } from '../request/json.ts';
import { GROUPED_WRITE_HEADERS, WriteGroupRequest, type EntryRequest } from '../schemas.ts';
import type { RouteContext } from './context.ts';
import { NO_BUFFERING_HEADERS } from './event-streams.ts';
import type { SerializedResponse } from './idempotency-cache.ts';
import { assertValidWriteHeaders } from './writes.ts';

export const ENTRY_PATH = '/api/lattice/entry';
export const WRITE_GROUP_PATH = '/api/lattice/write-group';

/** The steps that a group shares with the other routes that write keys. */
interface EntryWriter {
  /** Throws an HttpProblem unless all entries are valid, and the client may write them. */
  toEntries(requests: readonly EntryRequest[], json: ExactJson): readonly WriteEntry[];
  write(
    response: ResponseHead,
    entry: WriteEntry,
    precondition: Precondition | null,
  ): Promise<SerializedResponse>;
}

interface GroupedWrite {
  readonly head: RequestHead;
  readonly entry: WriteEntry;
  readonly precondition: Precondition | null;
}

/** Reads a group whose sender is authorised to write, runs its writes concurrently, and sends their responses. */
export function serveWriteGroup(
  { reportProblem }: Pick<RouteContext, 'reportProblem'>,
  backpressure: Backpressure,
  response: Response,
  writer: EntryWriter,
): Promise<void> {
  const request = response.req;
  assertNoWriteHeaders(request);

  const runWrite = async ({ head, entry, precondition }: GroupedWrite): Promise<SerializedResponse> => {
    const earlyHeaders: Record<string, string> = {};
    const responseHead: ResponseHead = {
      req: head,
      setHeader: (name, value) => {
        earlyHeaders[name] = value;
      },
    };

    const bodyBytes = Buffer.byteLength(entry.key) + Buffer.byteLength(entry.value ?? '');
    const result = await backpressure
      .admitGroupedWrite(head, bodyBytes, () => writer.write(responseHead, entry, precondition))
      .catch((error: unknown) => serializeProblem(reportProblem(error, request)));
    return { ...result, headers: { ...earlyHeaders, ...result.headers } };
  };

  return backpressure.admitGroup(request, (json) =>
    sendResults(response, parseGroup(request, json, writer).map(runWrite)),
  );
}

/** @throws HttpProblem if any write is invalid or forbidden. */
function parseGroup(request: Request, json: ExactJson, writer: EntryWriter): readonly GroupedWrite[] {
  const { writes } = validateBody(json, WriteGroupRequest);
  const { method, headers, socket } = request;
  // With this URL, the idempotency cache recognises a retry whether or not it arrives in a group.
  const url = ENTRY_PATH + getQueryString(request);

  return writer.toEntries(writes, json).map((entry, index) => {
    // The core refuses such a key too, but only after the other writes have begun.
    if (isReserved(entry.key))
      throw new HttpProblem(
        'bad-request',
        `Body: writes.${index} has a key that is reserved for the cluster.`,
      );

    const head: RequestHead = { method, url, headers: { ...headers, ...writes[index]?.headers }, socket };
    assertValidWriteHeaders(head);
    return { head, entry, precondition: parsePrecondition(head) };
  });
}

/** Sends the results that become known in one turn of the event loop with one write to the socket. */
async function sendResults(
  response: Response,
  results: readonly Promise<SerializedResponse>[],
): Promise<void> {
  response.set(NO_BUFFERING_HEADERS).setHeader('Content-Type', 'application/x-ndjson');
  let unsentLines = '';
  let flushTimer: NodeJS.Immediate | undefined;

  const flush = (): void => {
    response.write(unsentLines);
    unsentLines = '';
    flushTimer = undefined;
  };
  const queueLine = ({ status, headers, text }: SerializedResponse, index: number): void => {
    // A stopping node asks its clients to close their connections.
    if (headers['Connection'] === 'close' && !response.headersSent) response.setHeader('Connection', 'close');
    unsentLines += `${JSON.stringify({ index, status, headers, body: text })}\n`;
    flushTimer ??= setImmediate(flush);
  };

  await Promise.all(results.map(async (result, index) => queueLine(await result, index)));
  clearImmediate(flushTimer);
  response.end(unsentLines);
}

/** Refuses a header that belongs to a single write, because all writes of the group would inherit it. */
function assertNoWriteHeaders({ headers }: Request): void {
  const name = GROUPED_WRITE_HEADERS.find((candidate) => headers[candidate] !== undefined);
  if (name === undefined) return;
  throw new HttpProblem(
    'bad-request',
    `A group cannot have the header ${name}. Put it into "headers" of each write.`,
  );
}

function getQueryString({ url }: Request): string {
  const start = url.indexOf('?');
  return start < 0 ? '' : url.slice(start);
}

function serializeProblem(problem: HttpProblem): SerializedResponse {
  return { status: problem.status, headers: problem.headers, text: problem.toJsonText() };
}
