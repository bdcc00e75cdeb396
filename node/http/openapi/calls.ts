/**
 * The table of all calls of the HTTP API. A call is one method on one path. Its entry lists the parameters, the
 * responses, and the problems (error responses as in RFC 9457) that the call can return.
 *
 * document.ts generates the OpenAPI document from this table, and the app uses it to decide which paths are public.
 */
import * as z from 'zod';
import type { ProblemSlug } from '../../errors.ts';
import { PROBE_PATHS } from '../admission/admission-control.ts';
import * as schemas from '../schemas.ts';

/** The groups of calls with their descriptions, in the order in which the documentation shows them. */
export const TAGS = {
  Keys: 'Read, write, list and watch the replicated state.',
  Node: 'The status of this node and of the other nodes that it knows.',
  Operators: 'Administrative changes to the cluster. These calls need a token with the role `operate`.',
  Health: 'Health probes and metrics.',
  Documents: 'The documentation of this API, as JSON and as web pages.',
} as const;
type Tag = keyof typeof TAGS;

/** One call of the API, which becomes one operation in the OpenAPI document. */
export interface ApiCall {
  readonly method: 'get' | 'put' | 'post' | 'delete';
  readonly path: string;
  /** The OpenAPI `operationId`. Generated clients use it as the name of the method. */
  readonly id: string;
  readonly tag: Tag;
  /** A title of a few words, without a full stop. */
  readonly summary: string;
  /** A longer explanation in complete sentences, formatted as Markdown. */
  readonly description?: string;
  /** The schema of the query parameters. */
  readonly query: z.ZodObject;
  /** The schema of the request body, if the call takes a body. */
  readonly body?: z.ZodType;
  /**
   * The responses that are not problems, by HTTP status. The value is the schema of a JSON body. For a response without
   * a JSON body, the value is a sentence that describes the response.
   */
  readonly responses: Readonly<Record<number, z.ZodType | string>>;
  /** The problems that are specific to this call. `listPossibleProblems` adds the general problems. */
  readonly problems: readonly ProblemSlug[];
  /** The conditional request headers that the call supports. */
  readonly conditionalHeaders?: readonly ('If-Match' | 'If-None-Match')[];
}

/** Writes and operator calls need a bearer token with the right role. */
const AUTH_PROBLEMS: readonly ProblemSlug[] = ['unauthorized', 'forbidden'];
/**
 * A client can require a node that is in contact with its cluster (header `Aethel-Require`), or a node that has the
 * client's earlier writes (header `Aethel-Session`). Other nodes respond with these problems.
 */
const CONSISTENCY_PROBLEMS: readonly ProblemSlug[] = ['cut-off', 'behind-session'];
/** The page `/problems` of a node explains each of these names. */
const WRITE_PROBLEMS: readonly ProblemSlug[] = [
  ...CONSISTENCY_PROBLEMS,
  ...AUTH_PROBLEMS,
  'idempotency-key-reused',
  'too-late',
  'internal',
  'stopping',
  'healing',
  'catching-up',
  'recovering',
  'storage-failed',
  'storage-full',
  'bad-clock',
  'identity-in-use',
  'not-admitted',
  'too-few-members',
  'too-few-zones',
  'too-few-acks',
];
/** The list includes storage problems, because a read waits for the current flush to disk, which may fail. */
const READ_PROBLEMS: readonly ProblemSlug[] = [
  ...CONSISTENCY_PROBLEMS,
  'internal',
  'healing',
  'catching-up',
  'storage-failed',
  'storage-full',
];
const BODY_PROBLEMS: readonly ProblemSlug[] = ['malformed-json', 'unsupported-media-type', 'too-large'];
const KEY_PROBLEMS: readonly ProblemSlug[] = ['invalid-key', 'invalid-encoding', 'precondition-failed'];
const DECISION_PROBLEMS: readonly ProblemSlug[] = ['no-decision', 'outcome-unknown'];

const { NoQuery, WriteQuery } = schemas;
const STATE_PATH = '/api/lattice/state';
const ENTRY_PATH = '/api/lattice/entry';
const KEY_PATH = '/api/lattice/state/{key}';

/** All calls that clients can make. statuses.test.ts checks each entry against the real routes. */
export const CALLS: readonly ApiCall[] = [
  {
    method: 'get',
    path: '/health',
    id: 'getHealth',
    tag: 'Health',
    summary: 'Check whether the process is running',
    description:
      'Responds as soon as the process is listening, even while the node is still loading its state. Use this ' +
      'call for liveness probes.',
    query: NoQuery,
    responses: { 200: schemas.HealthResponse },
    problems: [],
  },
  {
    method: 'get',
    path: '/ready',
    id: 'getReadiness',
    tag: 'Health',
    summary: 'Check whether the node is ready to serve requests',
    description:
      'A node is ready when its store is open, its clock agrees with the clocks of the other members, and at ' +
      'least one lung (the P2P or the HTTP transport) is up. Otherwise the status is 503, the body has the ' +
      'same shape, and `reasons` explains why. Use this call for readiness probes and load balancers.',
    query: NoQuery,
    responses: { 200: schemas.ReadyResponse, 503: schemas.ReadyResponse.describe('The node is not ready.') },
    problems: ['internal'],
  },
  {
    method: 'get',
    path: '/api/lattice/p2p/status',
    id: 'getStatus',
    tag: 'Node',
    summary: 'Get the state of both lungs and of all known members',
    description:
      'Without a token, this call reveals no keys or values: `conditions` and `warnings` ' +
      'give only the name of each condition.',
    query: schemas.StatusQuery,
    responses: { 200: schemas.StatusResponse },
    problems: ['internal'],
  },
  {
    method: 'get',
    path: '/api/lattice/p2p/identity',
    id: 'getIdentity',
    tag: 'Node',
    summary: 'Get the node’s id and its P2P addresses',
    query: NoQuery,
    responses: { 200: schemas.IdentityResponse },
    problems: ['internal'],
  },
  {
    method: 'get',
    path: '/api/lattice/nodes',
    id: 'listNodes',
    tag: 'Node',
    summary: 'List the HTTP peers that the node knows',
    query: NoQuery,
    responses: { 200: schemas.NodesResponse },
    problems: ['internal'],
  },
  {
    method: 'get',
    path: STATE_PATH,
    id: 'getState',
    tag: 'Keys',
    summary: 'Get the signed Merkle root, or list entries',
    description:
      'Without parameters, the response is the signed Merkle root, which is also the `ETag`. Send the `ETag` ' +
      'in `If-None-Match` to get 304 if nothing has changed, and add `wait` to delay the response until ' +
      'something changes. With `entries=1`, the response is a page of entries instead, either of all keys or ' +
      'of a range (`prefix`, `start`, `end`). Each page shows the state at the time of its own request, so ' +
      'entries can change between two pages.',
    query: schemas.StateQuery,
    responses: {
      200: z.union([schemas.StateResponse, schemas.EntriesResponse, schemas.KeysResponse]),
      304: 'The Merkle root still matches `If-None-Match`.',
    },
    problems: READ_PROBLEMS,
    conditionalHeaders: ['If-None-Match'],
  },
  {
    method: 'post',
    path: STATE_PATH,
    id: 'writeBatch',
    tag: 'Keys',
    summary: 'Write and delete several keys at once',
    description:
      'The node accepts all entries or none. Deleting a key that has no value fails the whole batch with 404. ' +
      'A batch with a condition gets 400. ' +
      'A batch is not a transaction: other nodes may show part of the batch until the rest arrives.',
    query: WriteQuery,
    body: schemas.BatchRequest,
    responses: { 200: schemas.BatchResponse, 202: schemas.UnconfirmedBatchResponse },
    problems: [...WRITE_PROBLEMS, ...BODY_PROBLEMS, 'invalid-key', 'not-found'],
  },
  {
    method: 'get',
    path: KEY_PATH,
    id: 'getKey',
    tag: 'Keys',
    summary: 'Read a key',
    description:
      'If the key was written concurrently, every node returns the same winning value, `conflict` is true, ' +
      'and `siblings` contains the other values. The `ETag` is the key’s version.',
    query: schemas.EntryQuery,
    responses: { 200: schemas.EntryResponse, 304: 'The key’s version still matches `If-None-Match`.' },
    problems: [...READ_PROBLEMS, ...KEY_PROBLEMS, 'not-found'],
    conditionalHeaders: ['If-Match', 'If-None-Match'],
  },
  {
    method: 'put',
    path: KEY_PATH,
    id: 'putKey',
    tag: 'Keys',
    summary: 'Write a key',
    description:
      'The status is 201 for a new key and 200 for a replaced value. Both mean that a majority of the members ' +
      'have the write on disk, or as many as `w` demands. The status is 202 if the node has stored the write, but ' +
      'reaches no majority. The write replaces all concurrent values (siblings) that this node knows.',
    query: WriteQuery,
    body: schemas.PutRequest,
    responses: {
      200: schemas.WriteResponse,
      201: schemas.WriteResponse,
      202: schemas.UnconfirmedWriteResponse,
    },
    problems: [...WRITE_PROBLEMS, ...DECISION_PROBLEMS, ...BODY_PROBLEMS, ...KEY_PROBLEMS],
    conditionalHeaders: ['If-Match', 'If-None-Match'],
  },
  {
    method: 'delete',
    path: KEY_PATH,
    id: 'deleteKey',
    tag: 'Keys',
    summary: 'Delete a key',
    description: 'A delete is replicated like a write. If the key has no value, the status is 404.',
    query: WriteQuery,
    responses: { 200: schemas.WriteResponse, 202: schemas.UnconfirmedWriteResponse },
    problems: [...WRITE_PROBLEMS, ...DECISION_PROBLEMS, ...KEY_PROBLEMS, 'not-found'],
    conditionalHeaders: ['If-Match', 'If-None-Match'],
  },
  {
    method: 'get',
    path: ENTRY_PATH,
    id: 'getEntry',
    tag: 'Keys',
    summary: 'Read a key, safely behind a proxy',
    description: `Works like \`GET ${KEY_PATH}\`, but takes the key from the query, because proxies may rewrite paths.`,
    query: schemas.KeyQuery,
    responses: { 200: schemas.EntryResponse, 304: 'The key’s version still matches `If-None-Match`.' },
    problems: [...READ_PROBLEMS, ...KEY_PROBLEMS, 'not-found'],
    conditionalHeaders: ['If-Match', 'If-None-Match'],
  },
  {
    method: 'post',
    path: ENTRY_PATH,
    id: 'writeEntry',
    tag: 'Keys',
    summary: 'Write or delete a key, safely behind a proxy',
    description:
      `Works like \`PUT\` and \`DELETE ${KEY_PATH}\`, which are not safe behind a proxy. A proxy may rewrite ` +
      'the key in their path. A proxy may also retry them at another node, and then report 412 or 404 for a ' +
      'write that was applied. The response header `Aethel-Write-Groups: true` announces that the node has ' +
      '`POST /api/lattice/write-group`.',
    query: WriteQuery,
    body: schemas.EntryRequest,
    responses: {
      200: schemas.WriteResponse,
      201: schemas.WriteResponse,
      202: schemas.UnconfirmedWriteResponse,
    },
    problems: [...WRITE_PROBLEMS, ...DECISION_PROBLEMS, ...BODY_PROBLEMS, ...KEY_PROBLEMS, 'not-found'],
    conditionalHeaders: ['If-Match', 'If-None-Match'],
  },
  {
    method: 'post',
    path: '/api/lattice/write-group',
    id: 'writeGroup',
    tag: 'Keys',
    summary: 'Send several independent writes in one request',
    description:
      `Performs each write like a request of its own to \`POST ${ENTRY_PATH}\`, with the token and the query of ` +
      'this request. Unlike in a batch, each write has its own condition and outcome, and counts against the limits ' +
      'as one request. A retry with the same `Idempotency-Key` is recognised inside and outside a group.\n\nA group ' +
      `has at most ${schemas.MAX_GROUP_WRITES} writes and ${schemas.MAX_GROUP_BYTES / 1024} KiB, and each key ` +
      'only once. If a write is invalid or forbidden, the whole request gets a status of 400 to 499, and nothing ' +
      'is written.\n\nOtherwise the response has one line of JSON for each write, which is sent as soon as that ' +
      'write has ended. The line has the `index` of the write, and the `status`, the `headers` and the `body` of ' +
      'its response. The body is a string with JSON text. If the response ends without the line of a write, that ' +
      'write may or may not have been applied.\n\nEach write has either `value` or `delete`, as in ' +
      '`{"writes":[{"key":"a","value":1,"headers":{"if-none-match":"*"}},{"key":"b","delete":true}]}`.',
    query: WriteQuery,
    body: schemas.WriteGroupRequest,
    responses: { 200: 'One line for each write, as `application/x-ndjson`.' },
    problems: [...AUTH_PROBLEMS, ...BODY_PROBLEMS, 'invalid-key'],
  },
  {
    method: 'post',
    path: '/api/lattice/delete-prefix',
    id: 'deletePrefix',
    tag: 'Keys',
    summary: 'Delete the keys with a prefix',
    description:
      'Deletes up to 1000 keys as one batch. Repeat the call until `next_after` is null. Keys that were ' +
      'deleted in the meantime are skipped. Keys that have not been replicated to this node yet are not ' +
      'deleted.',
    query: WriteQuery,
    body: schemas.DeletePrefixRequest,
    responses: { 200: schemas.DeletePrefixResponse, 202: schemas.UnconfirmedDeletePrefixResponse },
    problems: [...WRITE_PROBLEMS, ...BODY_PROBLEMS],
  },
  {
    method: 'post',
    path: '/api/lattice/sync/switch',
    id: 'switchLung',
    tag: 'Operators',
    summary: 'Force a lung (P2P or HTTP), or return to automatic selection',
    description:
      'For operators. The choice applies until the next call or a restart. If the selection is already ' +
      'automatic, `auto` makes the node poll all members over HTTP immediately, so that its status shows ' +
      'whether HTTP currently works.',
    query: schemas.SwitchQuery,
    responses: { 200: schemas.SwitchResponse },
    problems: [...AUTH_PROBLEMS, 'internal'],
  },
  {
    method: 'post',
    path: '/api/lattice/members',
    id: 'certifyMembers',
    tag: 'Operators',
    summary: 'Admit, revoke or forget members',
    description:
      'For operators. The commands `member admit`, `revoke` and `forget` make this call. In a cluster with ' +
      'AETHEL_OPERATOR_KEY, calling one node is enough, because the signed certificates are replicated like ' +
      'writes. In other clusters, the call affects only the node that receives it.',
    query: NoQuery,
    body: schemas.MembersRequest,
    responses: { 200: schemas.CertifyResponse },
    problems: [...AUTH_PROBLEMS, ...BODY_PROBLEMS, 'internal'],
  },
  {
    method: 'post',
    path: '/api/lattice/members/leave',
    id: 'leaveCluster',
    tag: 'Operators',
    summary: 'Remove this node from the cluster permanently',
    description:
      'For operators. The node stops accepting writes, waits until a majority of the other members has all ' +
      'its data, responds, and exits. If the handover takes more than 30 s, the status is 503 and the node ' +
      'stays in the cluster. The command `member leave` makes this call.',
    query: NoQuery,
    responses: { 200: schemas.LeaveResponse },
    problems: [...AUTH_PROBLEMS, 'too-few-members', 'internal'],
  },
  {
    method: 'get',
    path: '/api/lattice/watch',
    id: 'watchKeys',
    tag: 'Keys',
    summary: 'Follow the changes of keys as server-sent events',
    description:
      'Streams every change of a value, in the order in which this node stored the changes. Four events ' +
      'describe the keys. `put` has `key`, `value`, `version`, `author`, `timestamp`, `conflict` and, if the ' +
      'value expires, `expires_at`. `delete` has `key`, and `"expired":true` if the value has expired. ' +
      '`snapshot` means that the client must discard its copy of the data, because a `put` follows for every ' +
      'key that has a value. `live` ends the snapshot.\n\nThe stream begins with a snapshot. To resume after ' +
      'a lost connection, send the `id` of the last event as `from`, or as `Last-Event-ID`, as browsers do. ' +
      'The node sends a new snapshot if it no longer knows what has changed since that event, if the `id` ' +
      'comes from another node, or if the client reads too slowly. A client therefore never misses a change ' +
      'without noticing.\n\nWhile the node cannot reach any other member, it sends `cut-off` every second. ' +
      'The client should then watch at another node. `contact` means that the node can reach a member ' +
      'again.\n\nA damaged value aborts a snapshot. With the header `Prefer: handling=lenient`, the node ' +
      'instead sends the event `unreadable` with the value’s `key`.',
    query: schemas.WatchQuery,
    responses: { 200: 'A `text/event-stream` that does not end by itself.' },
    problems: ['cut-off', 'stopping', 'healing', 'catching-up', 'internal'],
  },
  {
    method: 'get',
    path: '/api/lattice/backup',
    id: 'backUp',
    tag: 'Operators',
    summary: 'Back up the whole state',
    description:
      'For operators who may read all keys. The response is a file with all records, their signatures and the ' +
      'signed Merkle root at one point in time. Clients may keep writing during the backup. A truncated file ' +
      'is not a valid backup. The commands `backup`, `verify` and `restore` of `aethel` write and read the ' +
      'file, and docs/reference/protocol.md describes its format. A node runs only one backup at a time. A ' +
      'node that is full and lacks records of other members adds the header `Aethel-Incomplete`. A node that ' +
      'is recovering from data loss, and may therefore lack confirmed writes, adds `Aethel-Recovering`.',
    query: schemas.BackupQuery,
    responses: { 200: 'The file, as `application/vnd.aethel.backup`.' },
    problems: [...AUTH_PROBLEMS, 'internal', 'healing', 'catching-up', 'stopping'],
  },
  {
    method: 'post',
    path: '/api/lattice/restores',
    id: 'markRestore',
    tag: 'Operators',
    summary: 'Record that an operator is restoring the cluster from a backup',
    description:
      'For operators. This call only writes to this node’s logs, and changes no data. The command `restore ' +
      '--cluster` makes this call, and then writes the old values like any other client.',
    query: NoQuery,
    body: schemas.RestoreRequest,
    responses: { 200: schemas.RestoreResponse },
    problems: [...AUTH_PROBLEMS, ...BODY_PROBLEMS, 'healing', 'catching-up'],
  },
  {
    method: 'post',
    path: '/api/lattice/tombstones',
    id: 'addTombstones',
    tag: 'Operators',
    summary: 'Hand the tombstones of a backup to the cluster',
    description:
      'For operators who may also write the keys. The command `restore --cluster` makes this call, so that a member ' +
      'with old data cannot bring deleted values back. Tombstones that the cluster knows change nothing.',
    query: NoQuery,
    body: schemas.TombstonesRequest,
    responses: { 200: schemas.RestoreResponse },
    problems: [...AUTH_PROBLEMS, ...BODY_PROBLEMS, 'healing', 'catching-up'],
  },
  {
    method: 'post',
    path: '/api/lattice/audit/gaps',
    id: 'acknowledgeGap',
    tag: 'Operators',
    summary: 'Acknowledge a gap in the audit log',
    description:
      'For operators. This call adds a line to this node’s audit log, and removes nothing. The node does not ' +
      'check that the gap exists. The command `audit --acknowledge` checks that first, and then makes this ' +
      'call.',
    query: NoQuery,
    body: schemas.GapRequest,
    responses: { 200: schemas.GapResponse },
    problems: [...AUTH_PROBLEMS, ...BODY_PROBLEMS],
  },
  {
    method: 'get',
    path: '/api/lattice/log',
    id: 'getLog',
    tag: 'Node',
    summary: 'Get a signed checkpoint of the node’s own commits, with proofs',
    description:
      'Each node keeps the commits that it has signed in an append-only log (RFC 6962). Save a checkpoint, ' +
      'and later send its size as `from`. The response then proves that the node has not changed or dropped ' +
      'any earlier commit. `scripts/verify-proof.ts` checks the proof offline. The node has proofs for its ' +
      'last 262,144 commits.',
    query: schemas.LogQuery,
    responses: { 200: schemas.LogResponse },
    problems: ['not-in-log', 'internal'],
  },
  {
    method: 'get',
    path: '/api/lattice/events',
    id: 'followEvents',
    tag: 'Node',
    summary: 'Follow changes as server-sent events',
    description:
      'The stream begins with a `snapshot`, which has the fields of `GET /api/lattice/p2p/status`. After ' +
      'that, each change of the mode, a peer or the Merkle root, and each reconciliation, is sent as an event ' +
      'that is named after its type. A client that reads too slowly is disconnected, and gets a new snapshot ' +
      'when it reconnects.',
    query: NoQuery,
    responses: { 200: 'A `text/event-stream` that does not end by itself.' },
    problems: ['stopping', 'internal'],
  },
  {
    method: 'get',
    path: '/metrics',
    id: 'getMetrics',
    tag: 'Health',
    summary: 'Get the metrics for Prometheus',
    query: NoQuery,
    responses: { 200: 'Metrics in the Prometheus text format.' },
    problems: ['internal'],
  },
  {
    method: 'get',
    path: '/openapi.json',
    id: 'getOpenApi',
    tag: 'Documents',
    summary: 'Get this document',
    query: NoQuery,
    responses: { 200: 'An OpenAPI 3.1 document.' },
    problems: [],
  },
  {
    method: 'get',
    path: '/docs',
    id: 'getDocs',
    tag: 'Documents',
    summary: 'Show this document as a web page',
    description:
      'Swagger UI. The node serves all files of the page itself, so the page works without internet access.',
    query: NoQuery,
    responses: { 200: 'An HTML page.' },
    problems: [],
  },
  {
    method: 'get',
    path: '/problems',
    id: 'listProblems',
    tag: 'Documents',
    summary: 'Show what each problem type means',
    description: 'The page is in English or Portuguese, depending on `Accept-Language`.',
    query: NoQuery,
    responses: { 200: 'An HTML page.' },
    problems: [],
  },
  {
    method: 'get',
    path: '/problems/{name}',
    id: 'getProblem',
    tag: 'Documents',
    summary: 'Show what one problem type means',
    description:
      'The name is the last part of `type`, such as `not-found` in `urn:aethel:problem:not-found`.',
    query: NoQuery,
    responses: { 200: 'An HTML page.' },
    problems: ['not-found'],
  },
];

/** Every call can return these problems. They result from a malformed request or an unknown query parameter. */
const COMMON_PROBLEMS: readonly ProblemSlug[] = [
  'bad-request',
  'request-timeout',
  'expectation-failed',
  'url-too-long',
  'headers-too-large',
];

/** The paths that the node serves while it is starting. All other calls return the problem `starting` until then. */
const PATHS_SERVED_DURING_START: ReadonlySet<string> = new Set(['/health', '/ready']);

/** The paths that every client may read. Other reads may need a token, or a `Host` header that the node accepts. */
const PUBLIC_PATHS: ReadonlySet<string> = new Set([
  ...PATHS_SERVED_DURING_START,
  '/openapi.json',
  '/docs',
  '/problems',
  '/problems/{name}',
]);

/** Returns whether every client may read this path. */
export function isPublicPath(path: string): boolean {
  return PUBLIC_PATHS.has(path) || path.startsWith('/problems/') || path.startsWith('/docs/');
}

/** Returns every problem that the call can return, without duplicates. */
export function listPossibleProblems(call: ApiCall): readonly ProblemSlug[] {
  const { method, path } = call;
  const pathProblems: ProblemSlug[] = [];
  const isProtectedRead = method === 'get' && !PUBLIC_PATHS.has(path);
  if (isProtectedRead) pathProblems.push(...AUTH_PROBLEMS, 'unknown-host');
  if (!PATHS_SERVED_DURING_START.has(path)) pathProblems.push('starting');
  // Admission control refuses calls with `unavailable` under overload, but exempts the paths of health probes.
  if (!PROBE_PATHS.has(path)) pathProblems.push('unavailable');

  const uniqueProblems = new Set([...COMMON_PROBLEMS, ...pathProblems, ...call.problems]);
  return [...uniqueProblems];
}
