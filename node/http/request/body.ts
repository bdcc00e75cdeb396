/**
 * Reads a request's body: `application/json` in UTF-8, uncompressed, bounded, and parsed without loss. Wrong headers
 * are refused before any of the body is read, or asked for with `100 Continue`.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { z } from 'zod';
import { parseJsonExactly, type ExactJson } from './json.ts';
import { HttpProblem } from '../../errors.ts';
import { awaitsContinue, describeIssues } from '../middleware/problems.ts';

/** No two `*` can match the same spaces, which would make backtracking take quadratic time. */
const JSON_TYPE = /^application\/json(?: *; *charset="?utf-8"?)?$/i;

/** This much of a body is read without a lease. All connections together then hold 16 MiB. */
const UNASKED_BYTES = 4_096;

/**
 * Resolves when there is memory for a body of this size. Rejects with HttpProblem when there is none.
 *
 * @param refuse rejects the read, frees what has arrived, and drops the rest
 * @returns a function that is called with the size of each further chunk
 */
type Acquire = (
  bytes: number,
  refuse: (problem: HttpProblem) => void,
) => Promise<(chunkBytes: number) => void>;

/** Reads a body that must fit the schema. Rejects with HttpProblem. */
export async function readBody<S extends z.ZodType>(
  request: IncomingMessage,
  schema: S,
  bytesMax: number,
): Promise<z.infer<S>> {
  return parseBody(parseJsonBody(await readJsonBytes(request, bytesMax)), schema);
}

/** For routes that also need the exact text of the body. @throws HttpProblem */
export function parseBody<S extends z.ZodType>({ value }: ExactJson, schema: S): z.infer<S> {
  const body = schema.safeParse(value);
  if (!body.success) throw new HttpProblem('bad-request', `Body: ${describeIssues(body.error.issues)}`);
  return body.data;
}

/**
 * @param acquire called once for a large body. Reading pauses meanwhile, and the result never settles earlier
 * @throws HttpProblem, or rejects with it
 */
export function readJsonBytes(
  request: IncomingMessage & { readonly res?: ServerResponse },
  bytesMax: number,
  acquire?: Acquire,
): Promise<Uint8Array> {
  const type = request.headers['content-type'] ?? '';
  if (type !== 'application/json' && !JSON_TYPE.test(type.trimEnd())) {
    throw new HttpProblem('unsupported-media-type', 'The body must be application/json in UTF-8.');
  }
  const encoding = request.headers['content-encoding'];
  if (encoding !== undefined && encoding.toLowerCase() !== 'identity') {
    throw new HttpProblem(
      'unsupported-media-type',
      'Content-Encoding is not supported. Send the body uncompressed.',
    );
  }
  if (Number(request.headers['content-length'] ?? 0) > bytesMax) throw tooLarge(bytesMax);
  if (awaitsContinue(request)) request.res?.writeContinue();
  return request.readableEnded ? Promise.resolve(new Uint8Array()) : readBytes(request, bytesMax, acquire);
}

/** @throws HttpProblem */
export function parseJsonBody(bytes: Uint8Array): ExactJson {
  if (bytes.length === 0) throw new HttpProblem('bad-request', 'The body is empty.');
  return parseJsonExactly(bytes);
}

function readBytes(request: IncomingMessage, bytesMax: number, acquire?: Acquire): Promise<Uint8Array> {
  const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
  /** null: the rest of the body is dropped */
  let chunks: Buffer[] | null = [];
  let length = 0;
  let admission: Promise<unknown> | null = null;
  let onProgress: ((chunkBytes: number) => void) | undefined;
  const afterAdmission = (finish: () => void): void =>
    admission === null ? finish() : void admission.then(finish);
  const fail = (problem: unknown): void => {
    chunks = null;
    reject(problem);
  };
  const onData = (chunk: Buffer): void => {
    length += chunk.length;
    chunks?.push(chunk);
    onProgress?.(chunk.length);
    if (length > bytesMax) {
      request.off('data', onData);
      fail(tooLarge(bytesMax));
    } else if (length > UNASKED_BYTES && admission === null && acquire !== undefined) {
      request.pause();
      // A refused body is read to its end too, so that its client gets the answer instead of a reset.
      admission = acquire(Number(request.headers['content-length'] ?? bytesMax), fail)
        .then((listener) => (onProgress = listener), fail)
        .then(() => request.resume());
    }
  };
  const onEnd = (): void => {
    // An idle connection keeps its last request, and these listeners would keep the body.
    if (length > UNASKED_BYTES) request.off('data', onData).off('end', onEnd).off('error', onError);
    afterAdmission(() => resolve(joined(chunks?.splice(0) ?? [])));
  };
  const onError = (): void => afterAdmission(() => fail(cutShort()));
  request.on('data', onData).on('end', onEnd).on('error', onError);
  return promise;
}

function joined(chunks: readonly Buffer[]): Buffer {
  return chunks.length === 1 && chunks[0] !== undefined ? chunks[0] : Buffer.concat(chunks);
}

function cutShort(): HttpProblem {
  return new HttpProblem('bad-request', 'The connection closed before the whole body had arrived.');
}

/** The connection closes after the answer, because the body may never end. */
function tooLarge(bytesMax: number): HttpProblem {
  return new HttpProblem(
    'too-large',
    `The body is larger than ${bytesMax} bytes, the most this node accepts.`,
    {
      headers: { Connection: 'close' },
    },
  );
}
