/** Reads and writes of keys: one by one, in batches, and by prefix. */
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
import { newRouter, type RouteContext } from './context.ts';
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

/** Two keys fit, even if each of their bytes is escaped. */
const PREFIX_BODY_BYTES_MAX = 8_192;
const JSON_TYPE = 'application/json; charset=utf-8';

/** `/api/lattice/state`, `/api/lattice/state/:key`, `/api/lattice/entry` and `/api/lattice/delete-prefix` */
export function keyRoutes(context: RouteContext): Router {
  const { api, admission, assertWriter, incarnation, limits } = context;
  const incarnationText = incarnation === null ? '' : `"incarnation":"${incarnation}"`;
  const idempotency = new IdempotencyCache(context.credentialOf, limits.idempotency);
  const backpressure = new Backpressure(admission, limits.bodyBytesMax);
  const router = newRouter();

  router
    .route('/api/lattice/state/:key')
    .get((request, response) => {
      const { proof } = parseQuery(request, EntryQuery);
      return whenConsistent(api, response, () =>
        readKey(request, response, request.params.key, proof === '1'),
      );
    })
    .put((request, response) => {
      const { key } = request.params;
      const { writable, acks } = checkWrite(request);
      assertKey(key);
      assertCovered(writable, key);
      assertNoDots(key);
      const precondition = preconditionOf(request);
      return backpressure.withBody(request, 1, (json) =>
        writeOne(request, response, entryOf(key, json, parseBody(json, PutRequest)), precondition, acks),
      );
    })
    .delete((request, response) => {
      const { key } = request.params;
      const { writable, acks } = checkWrite(request);
      assertKey(key);
      assertCovered(writable, key);
      const precondition = preconditionOf(request);
      return backpressure.withoutBody(request, 1, () =>
        writeOne(request, response, { key, value: null }, precondition, acks),
      );
    })
    .all(onlyMethods('GET, HEAD, PUT, DELETE'));

  // The same calls with the key in the query or the body, because proxies may rewrite paths.
  router
    .route('/api/lattice/entry')
    .get((request, response) => {
      const { key, proof } = parseQuery(request, KeyQuery);
      return whenConsistent(api, response, () => readKey(request, response, key, proof === '1'));
    })
    .post((request, response) => {
      const { writable, acks } = checkWrite(request);
      const precondition = preconditionOf(request);
      return backpressure.withBody(request, 1, (json) => {
        const entry = readEntry(json, parseBody(json, EntryRequest));
        assertCovered(writable, entry.key);
        return writeOne(request, response, entry, precondition, acks);
      });
    })
    .all(onlyMethods('GET, HEAD, POST'));

  router
    .route('/api/lattice/state')
    .get(stateHandler(context))
    .post((request, response) => {
      const { writable, acks } = checkWrite(request);
      assertUnconditional(request);
      return backpressure.withBody(request, BATCH_ENTRIES_MAX, (json) => {
        // mutation point: read-batch
        const entries = readBatch(json);
        for (const { key } of entries) assertCovered(writable, key);
        return answerOnce(response, entries, () => writeBatch(request, entries, acks));
      });
    })
    .all(onlyMethods('GET, HEAD, POST'));

  router
    .route('/api/lattice/delete-prefix')
    .post(async (request, response) => {
      const { writable, acks } = checkWrite(request);
      assertUnconditional(request);
      const { prefix, after = null } = await readBody(request, DeletePrefixRequest, PREFIX_BODY_BYTES_MAX);
      assertCovered(writable, prefix);
      const range = inBoth(keysWithPrefix(prefix), after === null ? ALL_KEYS : keysBehind(after));
      await backpressure.withoutBody(request, BATCH_ENTRIES_MAX, () =>
        answerOnce(response, [prefix, after], async () => {
          await api.caughtUp('all');
          const { keys, next } = await api.keys(range, BATCH_ENTRIES_MAX);
          const entries = keys.map((key): WriteEntry => ({ key, value: null, skipsAbsent: true }));
          return writeBatch(request, entries, acks, `,"next_after":${JSON.stringify(next)}`);
        }),
      );
    })
    .all(onlyMethods('POST'));

  return router;

  /** What all writes check before they read a body. */
  function checkWrite(request: Request): { readonly writable: Prefixes; readonly acks: AckDemand | null } {
    const writable = assertWriter(request);
    assertWriteHeaders(request);
    return { writable, acks: ackDemandOf(context, request) };
  }

  function readKey(
    request: Request,
    response: Response,
    key: string,
    isProofWanted: boolean,
  ): Promise<void> | void {
    assertKey(key);
    const match = ifMatch(request);
    const noneMatch = ifNoneMatch(request);
    const show = (entry: ReadEntry | null, proof: ProofDocument | null): void => {
      const extraText = proof === null ? '' : proofText(proof);
      if (entry === null || entry.value === null) throw absent(entry, extraText);
      if (match !== null && !includes(match, entry.version)) throw unmatched(request, entry.version);
      // A proof changes with the root, so the key's version cannot be the ETag of an answer with a proof.
      if (proof === null) response.set({ ETag: etag(entry.version), 'Cache-Control': 'no-cache' });
      const fieldsText = [extraText, incarnationText].filter((text) => text !== '').join(',');
      if (proof === null && includes(noneMatch, entry.version)) response.status(304).end();
      else response.type('json').send(entryResponseText(entry, fieldsText));
    };
    if (isProofWanted) return prove(request, key, show);
    const read = api.read(key);
    if (read instanceof Promise) return read.then((entry) => show(entry, null));
    return show(read, null);
  }

  async function prove(
    request: Request,
    key: string,
    show: (entry: ReadEntry | null, proof: ProofDocument) => void,
  ): Promise<void> {
    await api.caughtUp('absence');
    const lease = await admission.acquire('proofs', request, 1, 'Too many proofs are under way.');
    try {
      // Both start in this turn, so they read the same state.
      show(...(await Promise.all([api.read(key, { isForProof: true }), api.proof(key)])));
    } finally {
      // Other requests run first, and the connections of slow readers close.
      setImmediate(() => lease.release());
    }
  }

  /** @param content what the request writes, to recognise a repetition */
  async function answerOnce(response: Response, content: unknown, act: () => Promise<Reply>): Promise<void> {
    const reply = await idempotency.once(
      response.req,
      () => JSON.stringify(content),
      () => Promise.resolve(whenConsistent(api, response, act)),
    );
    // `send` would parse the content type again for each answer.
    response.status(reply.status).set(reply.headers).setHeader('Content-Type', JSON_TYPE).end(reply.text);
  }

  async function writeBatch(
    request: Request,
    entries: readonly WriteEntry[],
    acks: AckDemand | null,
    extraText = '',
  ): Promise<Reply> {
    const outcome = await write(context, request, entries, null, acks);
    const { written, root } = outcome;
    const text =
      `{"success":true,"entries":[${written.map(writtenText).join(',')}],"count":${written.length},` +
      `"merkle_root":"${root}",${acksText(outcome)}${extraText}}`;
    return { status: 200, text, headers: sessionHeader(api, request, written) };
  }

  function writeOne(
    request: Request,
    response: Response,
    entry: WriteEntry,
    precondition: Precondition | null,
    acks: AckDemand | null,
  ): Promise<void> {
    return answerOnce(response, entry, async () => {
      const outcome = await write(context, request, [entry], precondition, acks);
      const [one] = outcome.written;
      if (one === undefined) throw new Error('a write of one entry returned no result');
      const text = writeText(one, outcome, precondition !== null);
      const headers = sessionHeader(api, request, outcome.written);
      if (entry.value === null) return { status: 200, text, headers };
      return { status: one.created ? 201 : 200, text, headers: { ETag: etag(one.version), ...headers } };
    });
  }

  function assertKey(key: string): void {
    // The UTF-8 of n code units takes at most 3n bytes.
    const isShort = key.length > 0 && key.length * 3 <= limits.keyBytesMax;
    if (isShort && key.isWellFormed()) return;
    const parsed = Key.safeParse(key);
    if (!parsed.success)
      throw new HttpProblem('invalid-key', `The key ${describeIssues(parsed.error.issues)}.`);
    if (Buffer.byteLength(key) > limits.keyBytesMax) {
      throw new HttpProblem('invalid-key', `The key is longer than ${limits.keyBytesMax} bytes of UTF-8.`);
    }
  }

  /** The value is stored as compact JSON text. @param given a part of `json` */
  function entryOf(key: string, json: ExactJson, given: PutRequest): WriteEntry {
    const { ttl_ms: ttlMs, expires_at: expiresAt } = given;
    // mutation point: one-expiry
    if (ttlMs !== undefined && expiresAt !== undefined)
      throw new HttpProblem('bad-request', 'Body: give ttl_ms or expires_at, not both.');
    const value = json.textOf(given.value);
    if (Buffer.byteLength(value) > limits.valueBytesMax)
      throw new HttpProblem('too-large', `The value is larger than ${limits.valueBytesMax} bytes of JSON.`);
    if (ttlMs !== undefined) return { key, value, ttlMs };
    return { key, value, expiresAt };
  }

  function readBatch(json: ExactJson): readonly WriteEntry[] {
    const batch = parseBody(json, BatchRequest);
    const keys = new Set<string>();
    return batch.entries.map((entry) => {
      const { key } = entry;
      if (keys.has(key))
        throw new HttpProblem('bad-request', `Body: the key ${key.slice(0, 80)} appears twice.`);
      keys.add(key);
      return readEntry(json, entry);
    });
  }

  function readEntry(json: ExactJson, entry: EntryRequest): WriteEntry {
    const { key } = entry;
    assertKey(key);
    if ('delete' in entry) return { key, value: null };
    assertNoDots(key);
    return entryOf(key, json, entry);
  }
}

/**
 * Refuses `.` and `..`. Clients that follow the URL standard resolve them as path steps, also as `%2E`, so nobody could
 * read such a key. If a member sent one, listings show it and a batch can delete it.
 */
function assertNoDots(key: string): void {
  if (key !== '.' && key !== '..') return;
  throw new HttpProblem(
    'invalid-key',
    `The key ${key} cannot be written, because clients that follow the URL standard would drop it from the path. ` +
      'It can be deleted.',
  );
}

/**
 * A condition on a batch would concern the root of the whole state, which is not supported. Ignoring it would mislead.
 */
function assertUnconditional(request: Request): void {
  for (const name of ['If-Match', 'If-None-Match']) {
    if (request.headers[name.toLowerCase()] === undefined) continue;
    throw new HttpProblem(
      'bad-request',
      `Batches do not support ${name}. Write the key in a request of its own.`,
    );
  }
}

/** A deleted key has no value, but the answer lists the concurrent writes that lost against the delete. */
function absent(entry: ReadEntry | null, extraText: string): HttpProblem {
  const detail =
    entry === null
      ? 'This key has no value here.'
      : 'This key was deleted while others wrote it. Their writes are kept as siblings until a write replaces them.';
  const texts = [entry === null ? '' : absentText(entry), extraText].filter((text) => text !== '');
  return new HttpProblem('not-found', detail, { extraText: texts.join(',') });
}

function unmatched(request: Request, version: string): HttpProblem {
  const detail = `The key is at version ${version}.${weakTagsNote(request)}`;
  return new HttpProblem('precondition-failed', detail, { extra: { version } });
}

function writeText(
  { key, version, replaced }: Written,
  outcome: Extract<WriteAnswer, { ok: true }>,
  isConditional: boolean,
): string {
  const more =
    (isConditional ? `,"condition":"${LOCAL}"` : '') +
    (replaced.length === 0 ? '' : `,"replaced":${replacedText(replaced)}`);
  const stored = `"key":${JSON.stringify(key)},"version":"${version}","merkle_root":"${outcome.root}"`;
  return `{"success":true,${stored},${acksText(outcome)}${more}}`;
}

function writtenText({ key, version, created, replaced }: Written): string {
  const more = replaced.length === 0 ? '' : `,"replaced":${replacedText(replaced)}`;
  return `{"key":${JSON.stringify(key)},"version":"${version}","created":${created}${more}}`;
}
