/**
 * Reads a request's body: `application/json` in UTF-8, uncompressed, bounded, and parsed without loss. Wrong headers
 * are refused before any of the body is read.
 */
import type { IncomingMessage } from 'node:http';
import type { z } from 'zod';
import { parseJsonExactly, type ExactJson } from './json.ts';
import { HttpProblem } from '../errors.ts';
import { describeIssues } from './problems.ts';

/** No two `*` can match the same spaces, which would make backtracking take quadratic time. */
const JSON_TYPE = /^application\/json(?: *; *charset="?utf-8"?)?$/i;

/** This much of a body is read without asking for room. All connections together then hold 16 MiB. */
const UNASKED_BYTES = 4_096;

/** A body that is still arriving. */
export interface Upload {
  readonly receivedBytes: () => number;
  /** Rejects the read, frees what has arrived, and drops the rest. */
  readonly refuse: (problem: HttpProblem) => void;
}

/** Resolves when there is memory for a body of this size. Rejects with HttpProblem when there is none. */
type MakeRoom = (bytes: number, upload: Upload) => Promise<void>;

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
 * @param makeRoom called once for a large body. Reading pauses meanwhile, and the result never settles earlier
 * @throws HttpProblem, or rejects with it
 */
export function readJsonBytes(
  request: IncomingMessage,
  bytesMax: number,
  makeRoom?: MakeRoom,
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
  return request.readableEnded ? Promise.resolve(new Uint8Array()) : readBytes(request, bytesMax, makeRoom);
}

/** @throws HttpProblem */
export function parseJsonBody(bytes: Uint8Array): ExactJson {
  if (bytes.length === 0) throw new HttpProblem('bad-request', 'The body is empty.');
  return parseJsonExactly(bytes);
}

function readBytes(request: IncomingMessage, bytesMax: number, makeRoom?: MakeRoom): Promise<Uint8Array> {
  const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
  /** null: the rest of the body is dropped */
  let chunks: Buffer[] | null = [];
  let length = 0;
  let room: Promise<unknown> | null = null;
  const afterRoom = (settle: () => void): void => (room === null ? settle() : void room.then(settle));
  const fail = (problem: unknown): void => {
    chunks = null;
    reject(problem);
  };
  const onData = (chunk: Buffer): void => {
    length += chunk.length;
    chunks?.push(chunk);
    if (length > bytesMax) {
      request.off('data', onData);
      fail(tooLarge(bytesMax));
    } else if (length > UNASKED_BYTES && room === null && makeRoom !== undefined) {
      request.pause();
      const upload = { receivedBytes: () => length, refuse: fail };
      // A refused body is read to its end too, so that its client gets the answer instead of a reset.
      room = makeRoom(Number(request.headers['content-length'] ?? bytesMax), upload)
        .catch(fail)
        .then(() => request.resume());
    }
  };
  const onEnd = (): void => {
    // An idle connection keeps its last request, and these listeners would keep the body.
    if (length > UNASKED_BYTES) request.off('data', onData).off('end', onEnd).off('error', onError);
    afterRoom(() => resolve(joined(chunks?.splice(0) ?? [])));
  };
  const onError = (): void => afterRoom(() => fail(cutShort()));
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
