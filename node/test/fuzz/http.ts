/** A real node's HTTP port: requests of anybody, and messages of a member that forges messages and records. */
import { connect } from 'node:net';
import { deriveMemberKey, STATUS_PATH } from '../../lungs/http/member-protocol.ts';
import type { Digest } from '../../protocol/ids.ts';
import type { SignedRecord } from '../../protocol/state/record.ts';
import { testIdentity, testRecord } from '../../../test/support/records.ts';
import { encodeSyncRequest } from '../../protocol/sync/codec.ts';
import { pickIntegerBelow, type Rng } from '../../../sim/rng.ts';
import {
  CLUSTER_KEY,
  environment,
  freePort,
  NodeProcess,
  until,
} from '../../../test/support/node-process.ts';
import { HttpMember } from '../../../test/support/http-member.ts';
import { keyUrl, talk } from '../../../test/support/talk.ts';
import { mutated, oneOf, type Failure, type Fuzzer } from './fuzzer.ts';

const ANSWER_MS_MAX = 5_000;
/** `w=` asks for members that a node alone has not. */
const EXPECTED_5XX = [503, 504];
const ROOT = 'ab'.repeat(32) as Digest;
const KEY = deriveMemberKey(Buffer.from(CLUSTER_KEY, 'hex'));
const MEMBER = testIdentity(99);

/** Requests of somebody who has no key. */
export async function requests(): Promise<Fuzzer> {
  const { url, close } = await started();
  let root = await rootOf(url);
  let entries = await entriesOf(url);
  const attempt = async (rng: Rng): Promise<Failure | null> => {
    const request = anyRequest(rng);
    const status = await statusOf(url, request);
    const input = JSON.stringify(request.toString('latin1'));
    if (status >= 500 && !EXPECTED_5XX.includes(status)) return { what: `status ${status}`, input };
    const before = { root, entries };
    root = await rootOf(url);
    if (root === before.root) return null;
    // The root also changes without any request, when tombstones are collected.
    entries = await entriesOf(url);
    const isRefused = status >= 400;
    return isRefused && entries !== before.entries
      ? { what: `status ${status}, and the state changed`, input }
      : null;
  };
  return { attempt, close };
}

/** Encrypted messages of a member: changed on the way, or with a forged record inside. */
export async function sealed(): Promise<Fuzzer> {
  const { url, close } = await started();
  const member = await HttpMember.meet(url, KEY.psk, MEMBER);
  await join(url, (record) => member.send(member.exchange(transferOf([record]))));

  const attempt = async (rng: Rng): Promise<Failure | null> => {
    const before = await rootOf(url);
    const sound = transferOf([committed(`forged-${pickIntegerBelow(rng, 1e9)}`, 2)]);
    const isChanged = rng() < 0.5;
    const request = member.exchange(isChanged ? sound : forged(sound, rng));
    if (isChanged) {
      const at = pickIntegerBelow(rng, request.bytes.length);
      request.bytes[at] = (request.bytes[at] ?? 0) ^ (1 << pickIntegerBelow(rng, 8));
    }
    const status = await member.send(request);
    const input = Buffer.from(request.bytes).toString('hex');
    if (isChanged && status !== 401) return { what: `status ${status} to a changed message`, input };
    if ((await rootOf(url)) !== before) return { what: 'a forged record was merged', input };
    return null;
  };
  return { attempt, close };
}

async function started(): Promise<{ readonly url: string; readonly close: () => Promise<void> }> {
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const node = new NodeProcess();
  node.start(environment(port, { AETHEL_LOG_LEVEL: 'error' }));
  await until(async () => ((await talk(`${url}/ready`)).status === 200 ? true : null), [node]);
  return { url, close: () => node.close() };
}

/**
 * Pushes a sound record until the node has admitted its sender. The admission is a record too: if it came later, it
 * would change the root in the middle of an attempt.
 */
async function join(url: string, push: (record: SignedRecord) => Promise<number>): Promise<void> {
  const honest = committed('honest', 1);
  await until(async () => {
    await push(honest);
    const { admitted } = (await talk(url + STATUS_PATH)).body['members'] as { readonly admitted?: number };
    return admitted === 2 ? true : null;
  }, []);
  // Without this, a node that merges nothing at all would pass.
  if ((await talk(keyUrl(url, 'honest'))).status !== 200) throw new Error('a sound record was not merged');
}

async function rootOf(url: string): Promise<unknown> {
  return (await talk(`${url}/api/lattice/state`)).body['merkle_root'];
}

/** @returns all that can be read, as text */
async function entriesOf(url: string): Promise<string> {
  const pages: unknown[] = [];
  let query = 'entries=1';
  for (;;) {
    const { body } = await talk(`${url}/api/lattice/state?${query}`);
    pages.push(body['entries']);
    const next = body['next_cursor'];
    if (typeof next !== 'string') break;
    query = `entries=1&cursor=${next}`;
  }
  return JSON.stringify(pages);
}

/**
 * Sends the bytes and says that no more will come: else a request that is cut off, or nothing but empty lines, would
 * rightly be waited for.
 *
 * @returns the status of the first answer; 0 when the node closed the connection without one
 */
function statusOf(url: string, request: Uint8Array): Promise<number> {
  const { promise, resolve, reject } = Promise.withResolvers<number>();
  const socket = connect(Number(new URL(url).port), '127.0.0.1');
  let text = '';
  socket.setTimeout(ANSWER_MS_MAX, () =>
    reject(new Error(`no answer to ${Buffer.from(request).toString('hex')}`)),
  );
  socket.on('data', (chunk) => {
    text += chunk.toString('latin1');
    const status = /^HTTP\/1\.1 (\d{3}) /.exec(text)?.[1];
    if (status === undefined) return;
    resolve(Number(status));
    socket.destroy();
  });
  socket.on('error', () => resolve(0));
  socket.on('close', () => resolve(0));
  socket.end(request);
  return promise.finally(() => socket.destroy());
}

const PIECES = [
  'a',
  '/',
  '%2F',
  '%',
  '%ff',
  '%00',
  '..',
  '?',
  '&',
  '=',
  '__proto__',
  'w=all',
  'timeout_ms=5',
] as const;
const MORE = [
  'proof=1',
  'entries=1',
  'keys=1',
  'count=1',
  'reverse=1',
  'prefix=a',
  'start=b',
  'end=a',
  'from=w1.a',
  'limit=-1',
  'cursor=!',
  'mode=http',
  'w=1e9',
  '\u00e4',
  ' ',
  '"',
  'x',
] as const;
const BODIES = [
  '',
  '{}',
  '{"value":1}',
  '{"value":',
  '{"value":1e999}',
  '{"entries":[{"key":"a","value":1},{}]}',
] as const;
const BASES = [
  '/api/lattice/state',
  '/api/lattice/watch',
  '/api/lattice/state/k',
  '/api/lattice/sync',
  '/api/lattice/nodes',
  '/',
  '*',
] as const;
const HEADERS = [
  'If-Match: *',
  'If-None-Match: "x", W/"y"',
  'Content-Type: text/plain',
  'Transfer-Encoding: chunked, x',
  'Idempotency-Key: "a"',
  'Host: evil.test',
  'Accept-Encoding: br',
] as const;

/** Well-formed for the most part, so that it gets beyond the parser; one in eight is mutated as bytes. */
function anyRequest(rng: Rng): Buffer {
  const method = oneOf(rng, ['GET', 'PUT', 'POST', 'DELETE', 'HEAD', 'OPTIONS', 'PATCH', 'TRACE']);
  const target = Array.from({ length: pickIntegerBelow(rng, 6) }, () =>
    oneOf(rng, [...PIECES, ...MORE]),
  ).join('');
  const headers = Array.from({ length: pickIntegerBelow(rng, 4) }, () => oneOf(rng, [...HEADERS]));
  const body = oneOf(rng, [...BODIES]);
  const lines = [
    `${method} ${oneOf(rng, [...BASES])}${target} HTTP/1.1`,
    'Host: 127.0.0.1',
    'Content-Type: application/json',
    ...headers,
    `Content-Length: ${Buffer.byteLength(body)}`,
    'Connection: close',
  ];
  const request = Buffer.from(`${lines.join('\r\n')}\r\n\r\n${body}`);
  // Behind its end a broken request gets one that is whole, or the node would wait for the rest.
  return rng() < 0.125 ? Buffer.concat([mutated(request, rng), Buffer.from('\r\n\r\n')]) : request;
}

/** One bit of the record in this message, its seal included, is another one. */
function forged(transfer: Uint8Array, rng: Rng): Uint8Array {
  const bytes = Buffer.from(transfer);
  const from = transferOf([]).length;
  const at = from + pickIntegerBelow(rng, bytes.length - from);
  bytes[at] = (bytes[at] ?? 0) ^ (1 << pickIntegerBelow(rng, 8));
  return bytes;
}

function transferOf(records: readonly SignedRecord[]): Uint8Array {
  return encodeSyncRequest({ type: 'transfer', root: ROOT, want: [], records });
}

/** A commit of one record. It expires, so that its time is forged too. */
function committed(key: string, sequence: number): SignedRecord {
  const now = Date.now();
  return testRecord({
    author: MEMBER,
    key,
    sequence,
    expiresAt: now + 86_400_000,
    stamp: { wallMs: now, counter: 0 },
  });
}
