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

/** Reads a body that must fit the schema. Rejects with HttpProblem. */
export async function readBody<S extends z.ZodType>(
  request: IncomingMessage,
  schema: S,
  bytesMax: number,
): Promise<z.infer<S>> {
  return parseBody(await readJson(request, bytesMax), schema);
}

/** For routes that also need the exact text of the body. @throws HttpProblem */
export function parseBody<S extends z.ZodType>({ value }: ExactJson, schema: S): z.infer<S> {
  const body = schema.safeParse(value);
  if (!body.success) throw new HttpProblem('bad-request', `Body: ${describeIssues(body.error.issues)}`);
  return body.data;
}

/** @throws HttpProblem, or rejects with it */
export function readJson(request: IncomingMessage, bytesMax: number): Promise<ExactJson> {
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
  return readBytes(request, bytesMax).then(parsed);
}

function parsed(bytes: Uint8Array): ExactJson {
  if (bytes.length === 0) throw new HttpProblem('bad-request', 'The body is empty.');
  return parseJsonExactly(bytes);
}

function readBytes(request: IncomingMessage, bytesMax: number): Promise<Uint8Array> {
  const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
  let chunks: Buffer[] = [];
  let length = 0;
  request.on('data', (chunk: Buffer) => {
    length += chunk.length;
    if (length <= bytesMax) chunks.push(chunk);
    else {
      chunks = [];
      request.pause();
      reject(tooLarge(bytesMax));
    }
  });
  request.on('end', () =>
    resolve(chunks.length === 1 && chunks[0] !== undefined ? chunks[0] : Buffer.concat(chunks)),
  );
  request.on('error', () =>
    reject(new HttpProblem('bad-request', 'The connection closed before the whole body had arrived.')),
  );
  return promise;
}

/** The rest of the body is not read: the connection closes after the answer. */
function tooLarge(bytesMax: number): HttpProblem {
  return new HttpProblem(
    'too-large',
    `The body is larger than ${bytesMax} bytes, the most this node accepts.`,
    {
      headers: { Connection: 'close' },
    },
  );
}
