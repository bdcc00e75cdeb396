/**
 * The routes that read and write keys: one at a time, in groups, in batches, and by prefix. app.ts mounts them.
 *
 * A write passes these steps:
 *
 * - The client's rights and the request's headers are checked.
 * - The write waits until there is memory for its body (admission/backpressure.ts).
 * - If it repeats an earlier request, it gets the earlier response (idempotency-cache.ts).
 * - It waits for the guarantees that the client has requested (consistency.ts).
 * - Finally, writes.ts passes it to the node.
 *
 * The other files in this folder contain the remaining routes of the API and the helpers that the routes share.
 * context.ts lists what every route receives from the app.
 */
import type { Request, Response, Router } from 'express';
import type { ProofDocument, ReadEntry, WriteOutcomeWithRoot } from '../../ports.ts';
import type {
  AckRequirement,
  Precondition,
  WriteEntry,
  WriteEntryResult,
} from '../../protocol/inputs-effects.ts';
import {
  ALL_KEYS,
  intersectKeyRanges,
  createRangeAfterKey,
  createPrefixRange,
} from '../../protocol/state/key-range.ts';
import { assertKeyIsWritable } from '../auth/auth.ts';
import type { KeyPrefixes } from '../auth/tokens.ts';
import { Backpressure } from '../admission/backpressure.ts';
import { validateBody, readBody } from '../request/body.ts';
import { addConditionScope, parseConditionScope, type ConditionScope } from './conditions.ts';
import { buildSessionHeader, runWhenConsistent } from './consistency.ts';
import {
  formatEtag,
  parseIfMatch,
  parseIfNoneMatch,
  matchesEtag,
  parsePrecondition,
  getWeakTagHint,
} from '../request/etags.ts';
import { IdempotencyCache, REPLAYED_HEADER, type SerializedResponse } from './idempotency-cache.ts';
import type { ResponseHead } from '../request/head.ts';
import type { ExactJson } from '../request/json.ts';
import { HttpProblem } from '../../errors.ts';
import { describeValidationIssues } from '../middleware/problems.ts';
import { parseQuery } from '../request/query.ts';
import { rejectMethodsExcept } from '../middleware/methods.ts';
import { createStrictRouter, type RouteContext, type RouteLimits } from './context.ts';
import {
  MAX_BATCH_ENTRIES,
  BatchRequest,
  DeletePrefixRequest,
  EntryQuery,
  EntryRequest,
  Key,
  KeyQuery,
  PutRequest,
} from '../schemas.ts';
import { createStateHandler } from './state.ts';
import {
  formatDeletedKeyFields,
  formatEntryResponse,
  formatProofField,
  formatReplacedRecords,
} from './views.ts';
import { ENTRY_PATH, serveWriteGroup, WRITE_GROUP_PATH } from './write-groups.ts';
import {
  parseAckDemand,
  formatAckFields,
  getWriteStatus,
  assertValidWriteHeaders,
  performWrite,
} from './writes.ts';

/**
 * The size limit for the body of `delete-prefix`. Its fields `prefix` and `after` fit even if every byte is escaped.
 */
const MAX_DELETE_PREFIX_BODY_BYTES = 8_192;
/** The number of entries in the write of one key. The backpressure reserves memory for each entry of a write. */
const SINGLE_ENTRY_COUNT = 1;
const JSON_CONTENT_TYPE = 'application/json; charset=utf-8';
/** One UTF-16 code unit of a JavaScript string takes at most this many bytes in UTF-8. */
const MAX_UTF8_BYTES_PER_CODE_UNIT = 3;
/** An error message quotes at most this many characters of a key. */
const MAX_QUOTED_KEY_LENGTH = 80;

/** The result of the checks that every write passes before its body is read. */
interface WriteCheckResult {
  /** The prefixes of the keys that the client may write. */
  readonly writablePrefixes: KeyPrefixes;
  /** The acknowledgements that the write must wait for. Null means that this node's own disk is enough. */
  readonly ackDemand: AckRequirement | null;
}

/** Creates the router for the state, for single keys, and for deleting keys by prefix. */
export function createKeyRouter(context: RouteContext): Router {
  const reader = new KeyReader(context);
  const writer = new KeyWriter(context);
  const router = createStrictRouter();

  router
    .route('/api/lattice/state/:key')
    .get((request, response) => {
      const { proof } = parseQuery(request, EntryQuery);
      return reader.handleGet(request, response, request.params.key, proof === '1');
    })
    .put(async (request, response) =>
      send(response, await writer.handlePut(request, response, request.params.key)),
    )
    .delete(async (request, response) =>
      send(response, await writer.handleDelete(request, response, request.params.key)),
    )
    .all(rejectMethodsExcept('GET, HEAD, PUT, DELETE'));

  // This route offers the same operations with the key in the query or the body, because proxies may rewrite paths.
  router
    .route(ENTRY_PATH)
    .get((request, response) => {
      const { key, proof } = parseQuery(request, KeyQuery);
      return reader.handleGet(request, response, key, proof === '1');
    })
    .post(async (request, response) => send(response, await writer.handlePostEntry(request, response)))
    .all(rejectMethodsExcept('GET, HEAD, POST'));

  router
    .route(WRITE_GROUP_PATH)
    .post((request, response) => writer.handleGroup(request, response))
    .all(rejectMethodsExcept('POST'));

  router
    .route('/api/lattice/state')
    .get(createStateHandler(context))
    .post(async (request, response) => send(response, await writer.handleBatch(request, response)))
    .all(rejectMethodsExcept('GET, HEAD, POST'));

  router
    .route('/api/lattice/delete-prefix')
    .post(async (request, response) => send(response, await writer.handleDeletePrefix(request, response)))
    .all(rejectMethodsExcept('POST'));

  return router;
}

function send(response: Response, { status, headers, text }: SerializedResponse): void {
  response.status(status).set(headers);
  // `end` is faster than Express's `send`, which would parse the content type again for every response.
  response.setHeader('Content-Type', JSON_CONTENT_TYPE).end(text);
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
    return runWhenConsistent(this.#context.api, response, () =>
      this.#readAndSend(request, response, key, wantsProof),
    );
  }

  #readAndSend(request: Request, response: Response, key: string, wantsProof: boolean): Promise<void> | void {
    assertValidKey(key, this.#context.limits);
    const ifMatchTags = parseIfMatch(request);
    const ifNoneMatchTags = parseIfNoneMatch(request);

    const sendEntry = (entry: ReadEntry | null, proof: ProofDocument | null): void => {
      const proofField = proof === null ? '' : formatProofField(proof);
      // An entry with the value null is a deleted key.
      if (entry === null || entry.value === null) throw createKeyNotFoundProblem(entry, proofField);
      if (ifMatchTags !== null && !matchesEtag(ifMatchTags, entry.version)) {
        throw createVersionMismatchProblem(request, entry.version);
      }

      // A proof changes whenever any key changes, so the key's version is not a valid ETag for a response with a proof.
      if (proof === null) {
        response.set({ ETag: formatEtag(entry.version), 'Cache-Control': 'no-cache' });
        if (matchesEtag(ifNoneMatchTags, entry.version)) {
          response.status(304).end();
          return;
        }
      }

      const extraFields = joinJsonFields([proofField, this.#incarnationField]);
      response.type('json').send(formatEntryResponse(entry, extraFields));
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
    await api.waitUntilCaughtUp('absence');

    // The number of concurrent proofs is limited. The lease is this request's permission to compute one.
    const proofCount = 1;
    const lease = await admission.acquire(
      'proofs',
      request,
      proofCount,
      'The node is computing too many proofs at once. Wait a moment, and retry.',
    );
    try {
      // Both calls start in the same turn of the event loop, so they see the same state.
      const [entry, proof] = await Promise.all([api.read(key, { isForProof: true }), api.createProof(key)]);
      sendEntry(entry, proof);
    } finally {
      // The lease is released only in the next turn of the event loop, so that other work can run between two proofs.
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
    this.#idempotencyCache = new IdempotencyCache(context.getCredential, context.limits.idempotency);
    this.#backpressure = new Backpressure(context.admission, context.limits.maxBodyBytes);
  }

  /** Writes the key that the path names. */
  handlePut(request: Request, response: Response, key: string): Promise<SerializedResponse> {
    const { limits } = this.#context;
    const { writablePrefixes, ackDemand } = this.#checkWriteRequest(request);
    assertValidKey(key, limits);
    assertKeyIsWritable(writablePrefixes, key);
    assertNotDotSegment(key);
    const precondition = parsePrecondition(request);

    return this.#backpressure.admitWriteWithBody(request, SINGLE_ENTRY_COUNT, (json) => {
      const entry = createPutEntry(key, validateBody(json, PutRequest), json, limits);
      return this.#writeSingleEntry(response, entry, precondition, ackDemand);
    });
  }

  /** Deletes the key that the path names. */
  handleDelete(request: Request, response: Response, key: string): Promise<SerializedResponse> {
    const { writablePrefixes, ackDemand } = this.#checkWriteRequest(request);
    assertValidKey(key, this.#context.limits);
    assertKeyIsWritable(writablePrefixes, key);
    const precondition = parsePrecondition(request);

    // An entry with the value null is a delete.
    return this.#backpressure.admitWriteWithoutBody(request, SINGLE_ENTRY_COUNT, () =>
      this.#writeSingleEntry(response, { key, value: null }, precondition, ackDemand),
    );
  }

  /** Writes or deletes the key that the body names. */
  handlePostEntry(request: Request, response: Response): Promise<SerializedResponse> {
    const { writablePrefixes, ackDemand } = this.#checkWriteRequest(request);
    const precondition = parsePrecondition(request);
    // The client library sends groups only to an endpoint that has announced them.
    response.setHeader('Aethel-Write-Groups', 'true');

    return this.#backpressure.admitWriteWithBody(request, SINGLE_ENTRY_COUNT, (json) => {
      const entry = toWriteEntry(validateBody(json, EntryRequest), json, this.#context.limits);
      assertKeyIsWritable(writablePrefixes, entry.key);
      return this.#writeSingleEntry(response, entry, precondition, ackDemand);
    });
  }

  /** Performs each write of a group as `handlePostEntry` would, and sends the responses. */
  handleGroup(request: Request, response: Response): Promise<void> {
    const { writablePrefixes, ackDemand } = this.#checkWriteRequest(request);

    return serveWriteGroup(this.#context, this.#backpressure, response, {
      toEntries: (requests, json) => {
        const entries = toDistinctWriteEntries(requests, json, this.#context.limits);
        for (const { key } of entries) {
          assertKeyIsWritable(writablePrefixes, key);
          assertNotDotSegment(key);
        }
        return entries;
      },
      write: (responseHead, entry, precondition) =>
        this.#writeSingleEntry(responseHead, entry, precondition, ackDemand),
    });
  }

  /** Writes or deletes all keys that the body lists. */
  handleBatch(request: Request, response: Response): Promise<SerializedResponse> {
    const { limits } = this.#context;
    const { writablePrefixes, ackDemand } = this.#checkWriteRequest(request);
    assertNoConditionalHeaders(request);

    return this.#backpressure.admitWriteWithBody(request, MAX_BATCH_ENTRIES, (json) => {
      // mutation point: read-batch
      const entries = parseBatch(json, limits);
      for (const { key } of entries) assertKeyIsWritable(writablePrefixes, key);
      return this.#writeOnce(response, entries, () => this.#writeBatch(request, entries, ackDemand));
    });
  }

  /** Deletes one batch of the keys with a prefix. The client continues by sending `next_after` back as `after`. */
  async handleDeletePrefix(request: Request, response: Response): Promise<SerializedResponse> {
    const { api } = this.#context;
    const { writablePrefixes, ackDemand } = this.#checkWriteRequest(request);
    assertNoConditionalHeaders(request);

    const { prefix, after = null } = await readBody(
      request,
      DeletePrefixRequest,
      MAX_DELETE_PREFIX_BODY_BYTES,
    );
    assertKeyIsWritable(writablePrefixes, prefix);
    const remainingKeys = after === null ? ALL_KEYS : createRangeAfterKey(after);
    const keyRange = intersectKeyRanges(createPrefixRange(prefix), remainingKeys);

    const deleteNextBatch = async (): Promise<SerializedResponse> => {
      // The node must have fetched all records since its start, or it would overlook keys.
      await api.waitUntilCaughtUp('all');
      const page = await api.listKeys(keyRange, MAX_BATCH_ENTRIES);
      // A key that another client has deleted in the meantime is skipped, so that it does not fail the batch.
      const deletes = page.keys.map((key): WriteEntry => ({ key, value: null, skipIfAbsent: true }));
      return this.#writeBatch(request, deletes, ackDemand, `,"next_after":${JSON.stringify(page.next)}`);
    };
    return this.#backpressure.admitWriteWithoutBody(request, MAX_BATCH_ENTRIES, () =>
      this.#writeOnce(response, [prefix, after], deleteNextBatch),
    );
  }

  /** Checks the client's rights, the headers and the query. Every write calls this method before it reads its body. */
  #checkWriteRequest(request: Request): WriteCheckResult {
    const writablePrefixes = this.#context.authorizeWrite(request);
    assertValidWriteHeaders(request);
    return { writablePrefixes, ackDemand: parseAckDemand(this.#context, request) };
  }

  /**
   * Runs a write and returns its response. If the request repeats an earlier request with the same `Idempotency-Key`,
   * the earlier response is returned instead.
   *
   * @param content What the request writes. The idempotency cache compares it to recognise a repetition.
   */
  #writeOnce(
    response: ResponseHead,
    content: unknown,
    runWrite: () => Promise<SerializedResponse>,
  ): Promise<SerializedResponse> {
    const serializeContent = (): string => JSON.stringify(content);
    const writeWhenConsistent = (): Promise<SerializedResponse> =>
      Promise.resolve(runWhenConsistent(this.#context.api, response, runWrite));
    return this.#idempotencyCache.writeOnce(response.req, serializeContent, writeWhenConsistent);
  }

  /** Writes or deletes one key. */
  #writeSingleEntry(
    response: ResponseHead,
    entry: WriteEntry,
    precondition: Precondition | null,
    ackDemand: AckRequirement | null,
  ): Promise<SerializedResponse> {
    const request = response.req;
    return this.#writeOnce(response, entry, async () => {
      const scopedCondition = precondition && addConditionScope(this.#context, request, entry, precondition);
      const outcome = await performWrite(this.#context, request, [entry], scopedCondition, ackDemand);
      const [writtenEntry] = outcome.written;
      if (writtenEntry === undefined) throw new Error('a write of one entry returned no result');

      const text = formatSingleWriteResponse(
        writtenEntry,
        outcome,
        precondition && parseConditionScope(request),
      );
      // If the client uses a session, this header lets its later requests wait for this write on any node.
      const sessionHeader = buildSessionHeader(this.#context.api, request, outcome.written);
      const headers =
        writtenEntry.decision === 'replayed' ? { ...sessionHeader, ...REPLAYED_HEADER } : sessionHeader;

      const isDelete = entry.value === null;
      if (isDelete) return { status: getWriteStatus(outcome, 200), text, headers };

      const status = getWriteStatus(outcome, writtenEntry.created ? 201 : 200);
      return { status, text, headers: { ETag: formatEtag(writtenEntry.version), ...headers } };
    });
  }

  /**
   * Writes several entries at once.
   *
   * @param extraFields JSON text to append to the fields of the response. It must begin with a comma.
   */
  async #writeBatch(
    request: Request,
    entries: readonly WriteEntry[],
    ackDemand: AckRequirement | null,
    extraFields = '',
  ): Promise<SerializedResponse> {
    const outcome = await performWrite(this.#context, request, entries, null, ackDemand);
    const { written, root } = outcome;

    const entriesJson = written.map(formatBatchResponseEntry).join(',');
    const text =
      `{"success":true,"entries":[${entriesJson}],"count":${written.length},` +
      `"merkle_root":"${root}",${formatAckFields(outcome)}${extraFields}}`;
    const headers = buildSessionHeader(this.#context.api, request, written);
    return { status: getWriteStatus(outcome, 200), text, headers };
  }
}

/** Validates the body of a batch, and converts it to the entries that the node writes. */
function parseBatch(json: ExactJson, limits: RouteLimits): readonly WriteEntry[] {
  return toDistinctWriteEntries(validateBody(json, BatchRequest).entries, json, limits);
}

/** Works like `toWriteEntry` for several writes, and refuses a key that appears twice. */
function toDistinctWriteEntries(
  requests: readonly EntryRequest[],
  json: ExactJson,
  limits: RouteLimits,
): readonly WriteEntry[] {
  const seenKeys = new Set<string>();
  return requests.map((entry) => {
    const { key } = entry;
    if (seenKeys.has(key)) {
      const shownKey = key.slice(0, MAX_QUOTED_KEY_LENGTH);
      throw new HttpProblem(
        'bad-request',
        `Body: the key ${shownKey} appears twice. A batch or a group may contain each key only once.`,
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

  const value = json.stringify(fields.value);
  if (Buffer.byteLength(value) > limits.maxValueBytes) {
    throw new HttpProblem(
      'too-large',
      `The value is larger than the limit of ${limits.maxValueBytes} bytes of JSON. Split it across several ` +
        'keys.',
    );
  }

  if (ttlMs !== undefined) return { key, value, ttlMs };
  return { key, value, expiresAt };
}

/** Throws an HttpProblem if the key is empty, too long, or not well-formed Unicode. */
function assertValidKey(key: string, limits: RouteLimits): void {
  // Most keys are so short that they need neither the schema nor a count of their bytes.
  const isCertainlyShortEnough = key.length * MAX_UTF8_BYTES_PER_CODE_UNIT <= limits.maxKeyBytes;
  if (key.length > 0 && isCertainlyShortEnough && key.isWellFormed()) return;

  const result = Key.safeParse(key);
  if (!result.success)
    throw new HttpProblem('invalid-key', `The key ${describeValidationIssues(result.error.issues)}.`);
  if (Buffer.byteLength(key) > limits.maxKeyBytes) {
    throw new HttpProblem(
      'invalid-key',
      `The key is longer than the limit of ${limits.maxKeyBytes} bytes of UTF-8. Use a shorter key.`,
    );
  }
}

/**
 * Refuses to write the keys `.` and `..`. Clients that follow the URL standard treat them as relative path segments,
 * even when they are encoded as `%2E`, so those clients could never read such a key. Deletes outside groups are not
 * checked, so that such a key can be removed if it arrives from another node.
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
  return new HttpProblem('not-found', detail, {
    extraText: joinJsonFields([formatDeletedKeyFields(entry), proofField]),
  });
}

function createVersionMismatchProblem(request: Request, version: string): HttpProblem {
  const detail =
    `The key is at version ${version}, which does not satisfy If-Match. Read the key without that header to ` +
    `get its current value.${getWeakTagHint(request)}`;
  return new HttpProblem('precondition-failed', detail, { extra: { version } });
}

/** Returns the JSON body of the response to a successful write or delete of one key. */
function formatSingleWriteResponse(
  { key, version, created, replaced }: WriteEntryResult,
  outcome: Extract<WriteOutcomeWithRoot, { ok: true }>,
  conditionScope: ConditionScope | null,
): string {
  const mainFields = `"key":${JSON.stringify(key)},"version":"${version}","merkle_root":"${outcome.root}"`;
  const conditionField = conditionScope === null ? '' : `,"condition":"${conditionScope}"`;
  // Unlike 200 and 201, the status 202 does not tell whether the key is new.
  const createdField = outcome.shortfall === undefined ? '' : `,"created":${created}`;
  const replacedField = formatReplacedField(replaced);
  return `{"success":true,${mainFields},${formatAckFields(outcome)}${createdField}${conditionField}${replacedField}}`;
}

/** Returns the JSON text of one element of `entries` in the response to a batch. */
function formatBatchResponseEntry({ key, version, created, replaced }: WriteEntryResult): string {
  const replacedField = formatReplacedField(replaced);
  return `{"key":${JSON.stringify(key)},"version":"${version}","created":${created}${replacedField}}`;
}

/** Returns the JSON field that lists the conflicting records that a write has replaced, or an empty string. */
function formatReplacedField(replacedRecords: WriteEntryResult['replaced']): string {
  return replacedRecords.length === 0 ? '' : `,"replaced":${formatReplacedRecords(replacedRecords)}`;
}

/** Joins pieces of JSON text such as `"a":1` with commas, and skips empty strings. */
function joinJsonFields(fields: readonly string[]): string {
  return fields.filter((field) => field !== '').join(',');
}
