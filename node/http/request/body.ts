/**
 * Reads and validates the JSON body of a request for the routes of the HTTP API. A body must be uncompressed
 * `application/json` in UTF-8 and must fit a size limit. json.ts parses the body without loss.
 *
 * A request with unsuitable headers is refused before any of its body is read, and before `100 Continue` is sent.
 *
 * The other files in this folder parse the query (query.ts), conditional headers (etags.ts) and the cursors of listings
 * (cursor.ts).
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { z } from 'zod';
import { parseJsonExactly, type ExactJson } from './json.ts';
import { HttpProblem } from '../../errors.ts';
import { isWaitingForContinue, describeValidationIssues } from '../middleware/problems.ts';

/**
 * Matches `application/json` with an optional charset of UTF-8. When changing the pattern, never let two ` *` follow
 * each other, because backtracking would then take quadratic time.
 */
const JSON_CONTENT_TYPE_PATTERN = /^application\/json(?: *; *charset="?utf-8"?)?$/i;

/**
 * This much of a body is read before memory is reserved for it. The server allows about 4,000 connections, so the
 * unreserved bytes add up to about 16 MiB at most.
 */
const MAX_UNRESERVED_BYTES = 4_096;

/** Receives the size of each chunk of the body that arrives after memory has been reserved. */
type ProgressListener = (chunkBytes: number) => void;

/**
 * Reserves memory for a body. The promise resolves when the memory is available, and rejects with an HttpProblem if no
 * memory becomes available.
 *
 * @param abortRead May be called later to fail the read with a problem. The part of the body that has arrived is then
 *   freed, and the rest is discarded.
 */
type ReserveMemory = (
  bodyBytes: number,
  abortRead: (problem: HttpProblem) => void,
) => Promise<ProgressListener>;

/** Reads a JSON body and validates it against the schema. Rejects with an HttpProblem if the body is not acceptable. */
export async function readBody<S extends z.ZodType>(
  request: IncomingMessage,
  schema: S,
  maxBytes: number,
): Promise<z.infer<S>> {
  const bytes = await readJsonBytes(request, maxBytes);
  return validateBody(parseJsonBody(bytes), schema);
}

/**
 * Validates a parsed body against the schema. Routes that also need the exact JSON text of a value call this function
 * instead of `readBody`.
 *
 * @throws HttpProblem if the body does not match the schema.
 */
export function validateBody<S extends z.ZodType>(json: ExactJson, schema: S): z.infer<S> {
  const result = schema.safeParse(json.value);
  if (!result.success)
    throw new HttpProblem('bad-request', `Body: ${describeValidationIssues(result.error.issues)}`);
  return result.data;
}

/**
 * Checks the headers that describe the body, and then reads the body without parsing it.
 *
 * @param reserveMemory Called once if the body is larger than 4 KiB. Reading pauses until the reservation has settled,
 *   and the returned promise does not settle before the reservation does.
 * @throws HttpProblem synchronously for unsuitable headers. Later failures reject the promise with an HttpProblem.
 */
export function readJsonBytes(
  request: IncomingMessage & { readonly res?: ServerResponse },
  maxBytes: number,
  reserveMemory?: ReserveMemory,
): Promise<Uint8Array> {
  assertBodyHeaders(request, maxBytes);
  if (isWaitingForContinue(request)) request.res?.writeContinue();

  if (request.readableEnded) return Promise.resolve(new Uint8Array());
  return readBytes(request, maxBytes, reserveMemory);
}

/** Parses the bytes of a body. Throws an HttpProblem if the body is empty or cannot be parsed without loss. */
export function parseJsonBody(bytes: Uint8Array): ExactJson {
  if (bytes.length === 0)
    throw new HttpProblem('bad-request', 'The request body is empty. This request needs a JSON body.');
  return parseJsonExactly(bytes);
}

function assertBodyHeaders({ headers }: IncomingMessage, maxBytes: number): void {
  const contentType = headers['content-type'] ?? '';
  const isJson = contentType === 'application/json' || JSON_CONTENT_TYPE_PATTERN.test(contentType.trimEnd());
  if (!isJson)
    throw new HttpProblem(
      'unsupported-media-type',
      'The body must be JSON in UTF-8. Send the header "Content-Type: application/json".',
    );

  const encoding = headers['content-encoding'];
  const isCompressed = encoding !== undefined && encoding.toLowerCase() !== 'identity';
  if (isCompressed) {
    throw new HttpProblem(
      'unsupported-media-type',
      'Content-Encoding is not supported. Send the body uncompressed.',
    );
  }

  const announcedBytes = Number(headers['content-length'] ?? 0);
  if (announcedBytes > maxBytes) throw createTooLargeProblem(maxBytes);
}

/** Collects the chunks of the body, enforces the size limit, and reserves memory once the body proves to be large. */
function readBytes(
  request: IncomingMessage,
  maxBytes: number,
  reserveMemory?: ReserveMemory,
): Promise<Uint8Array> {
  const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
  /** The chunks so far. Null means that the read has failed, and that further chunks are discarded. */
  let chunks: Buffer[] | null = [];
  let receivedBytes = 0;
  /** Resolves when the reservation of memory has succeeded or failed. Null if no reservation has been started. */
  let reservation: Promise<unknown> | null = null;
  let onProgress: ProgressListener | undefined;

  const failRead = (problem: unknown): void => {
    chunks = null;
    reject(problem);
  };

  const pauseUntilReserved = (reserve: ReserveMemory): void => {
    request.pause();
    const expectedBytes = Number(request.headers['content-length'] ?? maxBytes);
    const onReserved = (listener: ProgressListener): void => {
      onProgress = listener;
    };
    // Reading also resumes after a refusal. The client then gets the error response instead of a connection reset.
    reservation = reserve(expectedBytes, failRead)
      .then(onReserved, failRead)
      .then(() => request.resume());
  };

  /**
   * Runs `finish` once no reservation is pending. The caller releases the reserved memory when the read ends, and would
   * miss a reservation that is granted after that.
   */
  const runAfterReservation = (finish: () => void): void => {
    if (reservation === null) finish();
    else void reservation.then(finish);
  };

  const onData = (chunk: Buffer): void => {
    receivedBytes += chunk.length;
    chunks?.push(chunk);
    onProgress?.(chunk.length);

    if (receivedBytes > maxBytes) {
      request.off('data', onData);
      failRead(createTooLargeProblem(maxBytes));
      return;
    }

    const needsReservation = receivedBytes > MAX_UNRESERVED_BYTES && reservation === null;
    if (needsReservation && reserveMemory !== undefined) pauseUntilReserved(reserveMemory);
  };

  const onEnd = (): void => {
    // An idle connection keeps a reference to its last request. The listeners of a large body are therefore removed,
    // because they would keep that body in memory.
    if (receivedBytes > MAX_UNRESERVED_BYTES) {
      request.off('data', onData).off('end', onEnd).off('error', onError);
    }

    runAfterReservation(() => {
      // `splice` empties the array, so that the chunks can be freed once they have been concatenated.
      const allChunks = chunks?.splice(0) ?? [];
      resolve(concatenateChunks(allChunks));
    });
  };

  const onError = (): void => runAfterReservation(() => failRead(createIncompleteBodyProblem()));

  request.on('data', onData).on('end', onEnd).on('error', onError);
  return promise;
}

/** Joins the chunks, and avoids the copy if there is only one chunk. */
function concatenateChunks(chunks: readonly Buffer[]): Buffer {
  const firstChunk = chunks[0];
  if (chunks.length === 1 && firstChunk !== undefined) return firstChunk;
  return Buffer.concat(chunks);
}

function createIncompleteBodyProblem(): HttpProblem {
  return new HttpProblem(
    'bad-request',
    'The connection closed before the whole body had arrived. Send the request again.',
  );
}

/** Creates the error for an oversized body. Its response closes the connection, because the body may never end. */
function createTooLargeProblem(maxBytes: number): HttpProblem {
  const detail = `The body is larger than the limit of ${maxBytes} bytes. Split the data into smaller requests.`;
  return new HttpProblem('too-large', detail, { headers: { Connection: 'close' } });
}
