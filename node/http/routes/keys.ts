/**
 * The routes that read and write keys: one at a time, in batches, and by prefix. app.ts mounts them.
 *
 * A write passes these steps. Its rights and headers are checked. It waits until there is memory for its body
 * (admission/backpressure.ts). If it repeats an earlier request, it gets the earlier response (idempotency-cache.ts).
 * It waits for the guarantees that the client has requested (consistency.ts). Finally, writes.ts passes it to the node.
 *
 * The other files in this folder contain the remaining routes of the API and the helpers that the routes share.
 * context.ts lists what every route receives from the app.
 */
import type { Request, Response, Router } from 'express';
import type { ProofDocument, ReadEntry, WriteAnswer } from '../../ports.ts';
import type { AckDemand, Precondition, WriteEntry, Written } from '../../protocol/inputs-effects.ts';
import { ALL_KEYS, inBoth, keysBehind, keysWithPrefix } from '../../protocol/state/key-range.ts';
import { assertCovered } from '../auth/auth.ts';
import type { Prefixes } from '../auth/tokens.ts';
import { Backpressure } from '../admission/backpressure.ts';
import { parseBody, readBody } from '../request/body.ts';
import { sessionHeader, whenConsistent } from './consistency.ts';
import { etag, ifMatch, ifNoneMatch, includes, preconditionOf, weakTagsNote } from '../request/etags.ts';
import { IdempotencyCache, type Reply } from './idempotency-cache.ts';
import type { ExactJson } from '../request/json.ts';
import { HttpProblem } from '../../errors.ts';
import { describeIssues } from '../middleware/problems.ts';
import { parseQuery } from '../request/query.ts';
import { onlyMethods } from '../middleware/methods.ts';
import { newRouter, type RouteContext, type RouteLimits } from './context.ts';
import {
  BATCH_ENTRIES_MAX,
  BatchRequest,
  DeletePrefixRequest,
  EntryQuery,
  EntryRequest,
  Key,
  KeyQuery,
  PutRequest,
} from '../schemas.ts';
import { stateHandler } from './state.ts';
import { absentText, entryResponseText, proofText, replacedText } from './views.ts';
import { ackDemandOf, acksText, assertWriteHeaders, LOCAL, write } from './writes.ts';

/** The size limit for the body of `delete-prefix`. Its two keys fit even if every byte is escaped in JSON. */
const MAX_DELETE_PREFIX_BODY_BYTES = 8_192;
const JSON_CONTENT_TYPE = 'application/json; charset=utf-8';
/** One UTF-16 code unit of a JavaScript string takes at most this many bytes in UTF-8. */
const MAX_UTF8_BYTES_PER_CODE_UNIT = 3;
/** An error message quotes at most this many characters of a key. */
const MAX_QUOTED_KEY_LENGTH = 80;

/** The result of the checks that every write passes before its body is read. */
interface WriteCheckResult {
  /** The prefixes of the keys that the client may write. */
  readonly writablePrefixes: Prefixes;
  /** The acknowledgements that the write must wait for. Null means that this node's own disk is enough. */
  readonly ackDemand: AckDemand | null;
}

/** Creates the router for the state, for single keys, and for deleting keys by prefix. */
export function keyRoutes(context: RouteContext): Router {
  const reader = new KeyReader(context);
  const writer = new KeyWriter(context);
  const router = newRouter();

  router
    .route('/api/lattice/state/:key')
    .get((request, response) => {
      const { proof } = parseQuery(request, EntryQuery);
      return reader.handleGet(request, response, request.params.key, proof === '1');
    })
    .put((request, response) => writer.handlePut(request, response, request.params.key))
    .delete((request, response) => writer.handleDelete(request, response, request.params.key))
    .all(onlyMethods('GET, HEAD, PUT, DELETE'));

  // This route offers the same operations with the key in the query or the body, because proxies may rewrite paths.
  router
    .route('/api/lattice/entry')
    .get((request, response) => {
      const { key, proof } = parseQuery(request, KeyQuery);
      return reader.handleGet(request, response, key, proof === '1');
    })
    .post((request, response) => writer.handlePostEntry(request, response))
    .all(onlyMethods('GET, HEAD, POST'));

  router
    .route('/api/lattice/state')
    .get(stateHandler(context))
    .post((request, response) => writer.handleBatch(request, response))
    .all(onlyMethods('GET, HEAD, POST'));

  router
    .route('/api/lattice/delete-prefix')
    .post((request, response) => writer.handleDeletePrefix(request, response))
    .all(onlyMethods('POST'));

  return router;
}

/** Handles the reads of single keys. */
class KeyReader {
  readonly #context: RouteContext;
  /**
   * The JSON field with the store's incarnation (an id that changes whenever the store loses records), or an empty
   * string if the store has no incarnation.
   */
  readonly #incarnationField: string;

  constructor(context: RouteContext) {
    const { incarnation } = context;
    this.#context = context;
    this.#incarnationField = incarnation === null ? '' : `"incarnation":"${incarnation}"`;
  }

  /**
   * Sends the entry of a key. The method returns a promise only if it has to wait.
   *
   * @param wantsProof Whether the response must include a Merkle proof of the key's value or of its absence.
   */
  handleGet(request: Request, response: Response, key: string, wantsProof: boolean): Promise<void> | void {
    return whenConsistent(this.#context.api, response, () =>
      this.#readAndSend(request, response, key, wantsProof),
    );
  }

  #readAndSend(request: Request, response: Response, key: string, wantsProof: boolean): Promise<void> | void {
    assertValidKey(key, this.#context.limits);
    const ifMatchTags = ifMatch(request);
    const ifNoneMatchTags = ifNoneMatch(request);

    const sendEntry = (entry: ReadEntry | null, proof: ProofDocument | null): void => {
      const proofField = proof === null ? '' : proofText(proof);
      if (entry === null || entry.value === null) throw createKeyNotFoundProblem(entry, proofField);
      if (ifMatchTags !== null && !includes(ifMatchTags, entry.version)) {
        throw createVersionMismatchProblem(request, entry.version);
      }

      // A proof changes whenever any key changes, so the key's version is not a valid ETag for a response with a proof.
      if (proof === null) {
        response.set({ ETag: etag(entry.version), 'Cache-Control': 'no-cache' });
        if (includes(ifNoneMatchTags, entry.version)) {
          response.status(304).end();
          return;
        }
      }

      const extraFields = joinJsonFields([proofField, this.#incarnationField]);
      response.type('json').send(entryResponseText(entry, extraFields));
    };

    if (wantsProof) return this.#readWithProof(request, key, sendEntry);

    // The node returns a promise only if the key's latest change is not on disk yet.
    const entryOrPromise = this.#context.api.read(key);
    if (entryOrPromise instanceof Promise) return entryOrPromise.then((entry) => sendEntry(entry, null));
    sendEntry(entryOrPromise, null);
  }

  async #readWithProof(
    request: Request,
    key: string,
    sendEntry: (entry: ReadEntry | null, proof: ProofDocument) => void,
  ): Promise<void> {
    const { api, admission } = this.#context;
    // A node that has just started must catch up with the cluster before it may claim that a key is absent.
    await api.caughtUp('absence');

    const lease = await admission.acquire(
      'proofs',
      request,
      1,
      'The node is computing too many proofs at once. Wait a moment, and retry.',
    );
    try {
      // Both calls start in the same turn of the event loop, so they see the same state.
      const [entry, proof] = await Promise.all([api.read(key, { isForProof: true }), api.proof(key)]);
      sendEntry(entry, proof);
    } finally {
      // The delay lets other requests run, and the connections of slow clients close, before the next proof is built.
      setImmediate(() => lease.release());
    }
  }
}

/** Handles all writes and deletes. */
class KeyWriter {
  readonly #context: RouteContext;
  readonly #idempotencyCache: IdempotencyCache;
  readonly #backpressure: Backpressure;

  constructor(context: RouteContext) {
    this.#context = context;
    this.#idempotencyCache = new IdempotencyCache(context.credentialOf, context.limits.idempotency);
    this.#backpressure = new Backpressure(context.admission, context.limits.bodyBytesMax);
  }

  /** Writes the key that the path names. */
  handlePut(request: Request, response: Response, key: string): Promise<void> {
    const { limits } = this.#context;
    const { writablePrefixes, ackDemand } = this.#checkWriteRequest(request);
    assertValidKey(key, limits);
    assertCovered(writablePrefixes, key);
    assertNotDotSegment(key);
    const precondition = preconditionOf(request);

    return this.#backpressure.withBody(request, 1, (json) => {
      const entry = createPutEntry(key, parseBody(json, PutRequest), json, limits);
      return this.#writeSingleEntry(request, response, entry, precondition, ackDemand);
    });
  }

  /** Deletes the key that the path names. */
  handleDelete(request: Request, response: Response, key: string): Promise<void> {
    const { writablePrefixes, ackDemand } = this.#checkWriteRequest(request);
    assertValidKey(key, this.#context.limits);
    assertCovered(writablePrefixes, key);
    const precondition = preconditionOf(request);

    // An entry with the value null is a delete.
    return this.#backpressure.withoutBody(request, 1, () =>
      this.#writeSingleEntry(request, response, { key, value: null }, precondition, ackDemand),
    );
  }

  /** Writes or deletes the key that the body names. */
  handlePostEntry(request: Request, response: Response): Promise<void> {
    const { writablePrefixes, ackDemand } = this.#checkWriteRequest(request);
    const precondition = preconditionOf(request);

    return this.#backpressure.withBody(request, 1, (json) => {
      const entry = toWriteEntry(parseBody(json, EntryRequest), json, this.#context.limits);
      assertCovered(writablePrefixes, entry.key);
      return this.#writeSingleEntry(request, response, entry, precondition, ackDemand);
    });
  }

  /** Writes or deletes all keys that the body lists. */
  handleBatch(request: Request, response: Response): Promise<void> {
    const { limits } = this.#context;
    const { writablePrefixes, ackDemand } = this.#checkWriteRequest(request);
    assertNoConditionalHeaders(request);

    return this.#backpressure.withBody(request, BATCH_ENTRIES_MAX, (json) => {
      // mutation point: read-batch
      const entries = parseBatch(json, limits);
      for (const { key } of entries) assertCovered(writablePrefixes, key);
      return this.#writeAndRespond(response, entries, () => this.#writeBatch(request, entries, ackDemand));
    });
  }

  /** Deletes one batch of the keys with a prefix. The client continues by sending `next_after` back as `after`. */
  async handleDeletePrefix(request: Request, response: Response): Promise<void> {
    const { api } = this.#context;
    const { writablePrefixes, ackDemand } = this.#checkWriteRequest(request);
    assertNoConditionalHeaders(request);

    const { prefix, after = null } = await readBody(
      request,
      DeletePrefixRequest,
      MAX_DELETE_PREFIX_BODY_BYTES,
    );
    assertCovered(writablePrefixes, prefix);
    const remainingKeys = after === null ? ALL_KEYS : keysBehind(after);
    const keyRange = inBoth(keysWithPrefix(prefix), remainingKeys);

    const deleteNextBatch = async (): Promise<Reply> => {
      await api.caughtUp('all');
      const page = await api.keys(keyRange, BATCH_ENTRIES_MAX);
      // A key that another client has deleted in the meantime is skipped, so that it does not fail the batch.
      const deletes = page.keys.map((key): WriteEntry => ({ key, value: null, skipsAbsent: true }));
      return this.#writeBatch(request, deletes, ackDemand, `,"next_after":${JSON.stringify(page.next)}`);
    };
    await this.#backpressure.withoutBody(request, BATCH_ENTRIES_MAX, () =>
      this.#writeAndRespond(response, [prefix, after], deleteNextBatch),
    );
  }

  /** Checks the client's rights, the headers and the query. Every write calls this method before it reads its body. */
  #checkWriteRequest(request: Request): WriteCheckResult {
    const writablePrefixes = this.#context.assertWriter(request);
    assertWriteHeaders(request);
    return { writablePrefixes, ackDemand: ackDemandOf(this.#context, request) };
  }

  /**
   * Runs a write and sends its response. If the request repeats an earlier request with the same `Idempotency-Key`, the
   * earlier response is sent instead.
   *
   * @param content What the request writes. The idempotency cache compares it to recognise a repetition.
   */
  async #writeAndRespond(
    response: Response,
    content: unknown,
    runWrite: () => Promise<Reply>,
  ): Promise<void> {
    const serializeContent = (): string => JSON.stringify(content);
    const writeWhenConsistent = (): Promise<Reply> =>
      Promise.resolve(whenConsistent(this.#context.api, response, runWrite));
    const result = await this.#idempotencyCache.once(response.req, serializeContent, writeWhenConsistent);

    response.status(result.status).set(result.headers);
    // `end` is faster than Express's `send`, which would parse the content type again for every response.
    response.setHeader('Content-Type', JSON_CONTENT_TYPE).end(result.text);
  }

  /** Writes or deletes one key, and sends the response. */
  #writeSingleEntry(
    request: Request,
    response: Response,
    entry: WriteEntry,
    precondition: Precondition | null,
    ackDemand: AckDemand | null,
  ): Promise<void> {
    return this.#writeAndRespond(response, entry, async () => {
      const outcome = await write(this.#context, request, [entry], precondition, ackDemand);
      const [writtenEntry] = outcome.written;
      if (writtenEntry === undefined) throw new Error('a write of one entry returned no result');

      const isConditional = precondition !== null;
      const text = formatSingleWriteResponse(writtenEntry, outcome, isConditional);
      const headers = sessionHeader(this.#context.api, request, outcome.written);

      const isDelete = entry.value === null;
      if (isDelete) return { status: 200, text, headers };

      const status = writtenEntry.created ? 201 : 200;
      return { status, text, headers: { ETag: etag(writtenEntry.version), ...headers } };
    });
  }

  /**
   * Writes several entries at once, and returns the response without sending it.
   *
   * @param extraFields JSON text to append to the fields of the response. It must begin with a comma.
   */
  async #writeBatch(
    request: Request,
    entries: readonly WriteEntry[],
    ackDemand: AckDemand | null,
    extraFields = '',
  ): Promise<Reply> {
    const outcome = await write(this.#context, request, entries, null, ackDemand);
    const { written, root } = outcome;

    const entriesJson = written.map(formatBatchResponseEntry).join(',');
    const text =
      `{"success":true,"entries":[${entriesJson}],"count":${written.length},` +
      `"merkle_root":"${root}",${acksText(outcome)}${extraFields}}`;
    return { status: 200, text, headers: sessionHeader(this.#context.api, request, written) };
  }
}

/** Validates the body of a batch, and converts it to the entries that the node writes. */
function parseBatch(json: ExactJson, limits: RouteLimits): readonly WriteEntry[] {
  const batch = parseBody(json, BatchRequest);
  const seenKeys = new Set<string>();
  return batch.entries.map((entry) => {
    const { key } = entry;
    if (seenKeys.has(key)) {
      const shownKey = key.slice(0, MAX_QUOTED_KEY_LENGTH);
      throw new HttpProblem(
        'bad-request',
        `Body: the key ${shownKey} appears twice. A batch may contain each key only once.`,
      );
    }
    seenKeys.add(key);
    return toWriteEntry(entry, json, limits);
  });
}

/**
 * Converts a requested write or delete to the entry that the node writes.
 *
 * @param json The parsed body that contains `entry`.
 */
function toWriteEntry(entry: EntryRequest, json: ExactJson, limits: RouteLimits): WriteEntry {
  const { key } = entry;
  assertValidKey(key, limits);
  if ('delete' in entry) return { key, value: null };

  assertNotDotSegment(key);
  return createPutEntry(key, entry, json, limits);
}

/**
 * Creates the entry that stores a value as compact JSON text.
 *
 * @param json The parsed body that contains `fields`. It can serialise the value without loss.
 */
function createPutEntry(key: string, fields: PutRequest, json: ExactJson, limits: RouteLimits): WriteEntry {
  const { ttl_ms: ttlMs, expires_at: expiresAt } = fields;
  // mutation point: one-expiry
  if (ttlMs !== undefined && expiresAt !== undefined)
    throw new HttpProblem('bad-request', 'Body: give ttl_ms or expires_at, not both.');

  const value = json.textOf(fields.value);
  if (Buffer.byteLength(value) > limits.valueBytesMax) {
    throw new HttpProblem(
      'too-large',
      `The value is larger than the limit of ${limits.valueBytesMax} bytes of JSON. Split it across several ` +
        'keys.',
    );
  }

  if (ttlMs !== undefined) return { key, value, ttlMs };
  return { key, value, expiresAt };
}

/** Throws an HttpProblem if the key is empty, too long, or not well-formed Unicode. */
function assertValidKey(key: string, limits: RouteLimits): void {
  // Most keys are so short that they need neither the schema nor a count of their bytes.
  const isCertainlyShortEnough = key.length * MAX_UTF8_BYTES_PER_CODE_UNIT <= limits.keyBytesMax;
  if (key.length > 0 && isCertainlyShortEnough && key.isWellFormed()) return;

  const result = Key.safeParse(key);
  if (!result.success)
    throw new HttpProblem('invalid-key', `The key ${describeIssues(result.error.issues)}.`);
  if (Buffer.byteLength(key) > limits.keyBytesMax) {
    throw new HttpProblem(
      'invalid-key',
      `The key is longer than the limit of ${limits.keyBytesMax} bytes of UTF-8. Use a shorter key.`,
    );
  }
}

/**
 * Refuses to write the keys `.` and `..`. Clients that follow the URL standard treat them as relative path segments,
 * even when they are encoded as `%2E`, so those clients could never read such a key. If another node has replicated
 * such a key anyway, listings show the key and a batch can delete it.
 */
function assertNotDotSegment(key: string): void {
  if (key !== '.' && key !== '..') return;
  throw new HttpProblem(
    'invalid-key',
    `The key "${key}" cannot be written, because clients that follow the URL standard would drop it from the ` +
      'path. Choose another key. If this key already exists, you can still delete it.',
  );
}

/**
 * Refuses If-Match and If-None-Match on a batch. Such a condition would refer to the Merkle root of the whole state,
 * which is not supported. Ignoring the header would mislead the client.
 */
function assertNoConditionalHeaders(request: Request): void {
  for (const name of ['If-Match', 'If-None-Match']) {
    if (request.headers[name.toLowerCase()] === undefined) continue;
    throw new HttpProblem(
      'bad-request',
      `Batches do not support ${name}. Send each conditional write as a separate request.`,
    );
  }
}

/**
 * Creates the 404 response for a key without a value.
 *
 * @param entry Null for a key that is simply absent. Otherwise, a delete has won against concurrent writes, and the
 *   response lists the losing writes (the siblings).
 * @param proofField The JSON field with the proof of absence, or an empty string.
 */
function createKeyNotFoundProblem(entry: ReadEntry | null, proofField: string): HttpProblem {
  if (entry === null)
    return new HttpProblem('not-found', 'This key has no value on this node.', { extraText: proofField });

  const detail =
    'This key was deleted, and the delete won against concurrent writes. The field "siblings" lists those ' +
    'writes until the key is written again.';
  return new HttpProblem('not-found', detail, { extraText: joinJsonFields([absentText(entry), proofField]) });
}

function createVersionMismatchProblem(request: Request, version: string): HttpProblem {
  const detail =
    `The key is at version ${version}, which does not satisfy If-Match. Read the key without that header to ` +
    `get its current value.${weakTagsNote(request)}`;
  return new HttpProblem('precondition-failed', detail, { extra: { version } });
}

/** Returns the JSON body of the response to a successful write or delete of one key. */
function formatSingleWriteResponse(
  { key, version, replaced }: Written,
  outcome: Extract<WriteAnswer, { ok: true }>,
  isConditional: boolean,
): string {
  const mainFields = `"key":${JSON.stringify(key)},"version":"${version}","merkle_root":"${outcome.root}"`;
  const conditionField = isConditional ? `,"condition":"${LOCAL}"` : '';
  const replacedField = formatReplacedField(replaced);
  return `{"success":true,${mainFields},${acksText(outcome)}${conditionField}${replacedField}}`;
}

/** Returns the JSON text of one element of `entries` in the response to a batch. */
function formatBatchResponseEntry({ key, version, created, replaced }: Written): string {
  const replacedField = formatReplacedField(replaced);
  return `{"key":${JSON.stringify(key)},"version":"${version}","created":${created}${replacedField}}`;
}

/** Returns the JSON field that lists the conflicting records that a write has replaced, or an empty string. */
function formatReplacedField(replacedRecords: Written['replaced']): string {
  return replacedRecords.length === 0 ? '' : `,"replaced":${replacedText(replacedRecords)}`;
}

/** Joins pieces of JSON text such as `"a":1` with commas, and skips empty strings. */
function joinJsonFields(fields: readonly string[]): string {
  return fields.filter((field) => field !== '').join(',');
}
