/**
 * Passes a validated write to the node, and turns each kind of failure into a problem (an error response as in RFC
 * 9457). The routes in keys.ts use this file for PUT, DELETE and batches.
 *
 * By default, a write waits for a majority of the members, and gets status 202 if it reaches none. A client can demand
 * another number of members or zones, and then gets a problem if too few respond. This file also parses that demand.
 */
import type { IncomingMessage } from 'node:http';
import type { WriteOutcomeWithRoot } from '../../ports.ts';
import type {
  AckRequirement,
  AckShortfall,
  Precondition,
  WriteEntry,
} from '../../protocol/inputs-effects.ts';
import { parseConditionScope } from './conditions.ts';
import { isContactRequired, buildSessionHeader, parseSessionHeader } from './consistency.ts';
import { parseIdempotencyKey, REPLAYED_HEADER } from './idempotency-cache.ts';
import { getWeakTagHint } from '../request/etags.ts';
import { HttpProblem } from '../../errors.ts';
import type { RequestHead } from '../request/head.ts';
import { createStoppingProblem } from '../middleware/problems.ts';
import { parseQuery } from '../request/query.ts';
import type { RouteContext } from './context.ts';
import { DEFAULT_ACK_TIMEOUT_MS, WriteQuery } from '../schemas.ts';
import { toRecordSummaryResponse } from './views.ts';

type SuccessfulWrite = Extract<WriteOutcomeWithRoot, { ok: true }>;
type FailedWrite = Extract<WriteOutcomeWithRoot, { ok: false }>;
type WriteFailure<Reason extends FailedWrite['reason']> = Extract<FailedWrite, { reason: Reason }>;

/** The prefix with which the query parameter `w` counts zones instead of members, as in `w=zones:2`. */
const ZONES_PREFIX = 'zones:';

// mutation point: default-quorum
const DEFAULT_QUORUM = { need: 'majority', acceptsFewer: true } as const;
const STATUS_ACCEPTED = 202;

/** Explains in a response with status 202 why too few members have the write. */
const SHORTFALL_EXPLANATIONS: Readonly<Record<AckShortfall['reason'], string>> = {
  members: 'Too few members are reachable, or able to store it',
  timeout: 'Too few members have responded in time',
  'catching-up': 'This node is still catching up with the cluster',
};

/** Error messages quote at most this many characters of a key or of the reason for a refusal. */
const MAX_QUOTED_KEY_LENGTH = 80;
const MAX_QUOTED_DETAIL_LENGTH = 300;

/**
 * The two limits on stored records. `location` completes the error message, `field` names a field of the response, and
 * `setting` is the environment variable that sets the limit.
 */
const STORAGE_LIMIT_DESCRIPTIONS = {
  memory: { location: 'of memory', field: 'state_bytes', setting: 'AETHEL_STATE_BYTES_MAX' },
  store: { location: 'in the store', field: 'store_bytes', setting: 'AETHEL_STORE_BYTES_MAX' },
} as const;

/**
 * Parses the query parameters of a write. `w` is the number of members or zones that must store the write, `timeout_ms`
 * limits the wait for them, and `signatures=1` requests their signed acknowledgements.
 *
 * @returns Null if this node alone must store the write (`w=1`) and no signatures are requested.
 * @throws HttpProblem if the query is invalid, or if the client may not see the signatures.
 */
export function parseAckDemand(
  { assertCanReadAllKeys }: Pick<RouteContext, 'assertCanReadAllKeys'>,
  request: IncomingMessage,
): AckRequirement | null {
  const query = parseQuery(request, WriteQuery);
  const quorum = query.w === undefined ? DEFAULT_QUORUM : parseQuorum(query.w);
  const timeoutMs = query.timeout_ms === undefined ? DEFAULT_ACK_TIMEOUT_MS : Number(query.timeout_ms);

  if (query.signatures === '1') {
    // Signed acknowledgements may also list the versions of other clients' writes. A version is a hash that covers the
    // key and the value, so this client could use it to confirm a guess of them. The client must therefore be allowed
    // to read all keys.
    assertCanReadAllKeys(request);
    return { ...quorum, timeoutMs, withSignatures: true };
  }

  if (query.w === '1') return null;
  return { ...quorum, timeoutMs };
}

/** Throws an HttpProblem if a header of a write is malformed, so that the write is refused before its body is read. */
export function assertValidWriteHeaders(request: RequestHead): void {
  // Each function throws if its header is malformed. The results are not needed yet.
  parseDeadline(request);
  parseConditionScope(request);
  parseIdempotencyKey(request);
  isContactRequired(request);
  parseSessionHeader(request);
}

/**
 * Writes the entries, and waits for the demanded acknowledgements.
 *
 * @throws HttpProblem if nothing was written, or if fewer members acknowledged the write than the client demanded.
 */
export async function performWrite(
  { api, closingSignal }: Pick<RouteContext, 'api' | 'closingSignal'>,
  request: RequestHead,
  entries: readonly WriteEntry[],
  precondition: Precondition | null,
  ackDemand: AckRequirement | null,
): Promise<SuccessfulWrite> {
  if (closingSignal.aborted) throw createStoppingProblem({ mayBeWritten: false });

  const outcome = await api.write(entries, precondition, ackDemand, parseDeadline(request));
  if (outcome.ok) return outcome;

  // The response to a write carries a session token, which makes the client's later reads wait for that write (see
  // consistency.ts). The token must also cover two kinds of failed write:
  // - A write with too few acknowledgements, because it has been stored anyway.
  // - A delete that finds no value, because an earlier attempt of the same delete may have succeeded.
  const lacksAcknowledgements = outcome.reason === 'acks';
  const mayBeRetriedDelete = outcome.reason === 'not-found' && entries.length === 1;
  const entriesForSessionToken = lacksAcknowledgements || mayBeRetriedDelete ? entries : [];

  const problem = toWriteProblem(request, outcome, precondition?.majority !== undefined);
  throw problem.copyWithHeaders(buildSessionHeader(api, request, entriesForSessionToken));
}

/** Returns the status of a stored write, which is `confirmedStatus` only if enough members have the write. */
export function getWriteStatus({ shortfall }: SuccessfulWrite, confirmedStatus: 200 | 201): number {
  return shortfall === undefined ? confirmedStatus : STATUS_ACCEPTED;
}

/** Returns the JSON fields that state how many members have a stored write, and their signatures if there are any. */
export function formatAckFields({ acks, shortfall, acknowledgements }: SuccessfulWrite): string {
  const confirmationFields =
    shortfall === undefined ? '"confirmed":true' : formatShortfallFields(acks, shortfall);
  const countFields = `"acks":${acks},${confirmationFields}`;
  if (acknowledgements === undefined) return countFields;

  const acknowledgementResponses = acknowledgements.map(({ records, signatures }) => ({
    versions: records,
    signatures: signatures.map(({ member, signature }) => ({
      peer_id: member,
      signature: Buffer.from(signature).toString('base64'),
    })),
  }));
  return `${countFields},"acknowledgements":${JSON.stringify(acknowledgementResponses)}`;
}

function formatShortfallFields(ackCount: number, { need, reason }: AckShortfall): string {
  const copies = ackCount === 1 ? 'only on this node' : `on only ${ackCount} members`;
  const detail =
    `The write is stored, but is confirmed ${copies}, and a majority is ${need}. ${SHORTFALL_EXPLANATIONS[reason]}. ` +
    'The write continues to replicate, so do not repeat it. `aethel status` shows when a majority has it.';
  return `"confirmed":false,"need":${need},"detail":${JSON.stringify(detail)}`;
}

/** Parses the query parameter `w`, which is a number of members, `majority`, `all`, or `zones:N`. */
function parseQuorum(quorum: string): Pick<AckRequirement, 'need' | 'zones'> {
  if (quorum === 'majority' || quorum === 'all') return { need: quorum };
  if (!quorum.startsWith(ZONES_PREFIX)) return { need: Number(quorum) };

  // The write needs one member in each of the zones.
  const zoneCount = Number(quorum.slice(ZONES_PREFIX.length));
  return { need: zoneCount, zones: zoneCount };
}

/** Returns the time after which the write must not begin, in ms since the epoch, or undefined if there is none. */
function parseDeadline({ headers }: RequestHead): number | undefined {
  const deadline = headers['aethel-deadline'];
  if (deadline === undefined) return undefined;

  if (/^[0-9]{1,15}$/.test(String(deadline))) return Number(deadline);
  throw new HttpProblem('bad-request', 'Aethel-Deadline: must be milliseconds since the Unix epoch.');
}

/** Converts a failed write to a problem. The field `accepted` of a problem states whether the write was stored. */
function toWriteProblem(
  request: RequestHead,
  outcome: FailedWrite,
  isDecidedByMajority: boolean,
): HttpProblem {
  switch (outcome.reason) {
    case 'acks':
      return createTooFewAcksProblem(outcome);
    case 'members': {
      const { reachable, need } = outcome;
      const remedy = isDecidedByMajority
        ? 'Check the other nodes, or use another node. A condition needs a majority, or more if w demands it.'
        : 'Check the other nodes, or retry with a smaller w.';
      return new HttpProblem(
        'too-few-members',
        `Nothing was written: the write must be stored on ${need} members, but this node can reach only ` +
          `${reachable}, including itself. ${remedy}`,
        { extra: { accepted: false, reachable, need } },
      );
    }
    case 'undecidable':
      return new HttpProblem('no-decision', `Nothing was written, because ${outcome.detail}.`, {
        extra: { accepted: false },
      });
    case 'unknown':
      return createUnknownOutcomeProblem(request);
    case 'zones':
      return createTooFewZonesProblem(outcome);
    case 'clock':
      return new HttpProblem(
        'bad-clock',
        `Nothing was written: ${outcome.detail}. Check the system clocks of the nodes, or use another node.`,
        {
          extra: { accepted: false },
        },
      );
    case 'late':
      return new HttpProblem(
        'too-late',
        'Nothing was written: the time in the header Aethel-Deadline passed before the node could begin the ' +
          'write. Retry with a later deadline, and check that your clock agrees with the node’s clock.',
        {
          extra: { accepted: false, now: Date.now() },
        },
      );
    case 'outsider':
      return new HttpProblem(
        'not-admitted',
        'Nothing was written: this node is not a member of the cluster, because the operator has revoked it ' +
          'or has not admitted it. Use another node, or admit this node with `aethel member admit`.',
        { extra: { accepted: false } },
      );
    case 'healing':
      // This node's store has lost records, and the other members are still sending them back.
      return new HttpProblem(
        'healing',
        'Nothing was written: this node has lost records, and is waiting to fetch them from other members. Use ' +
          'another node, or run `aethel doctor` for details.',
        { extra: { accepted: false } },
      );
    case 'recovering':
      return new HttpProblem(
        'recovering',
        'Nothing was written: this node has lost records, and refuses conditional writes and writes with ' +
          'w= until it has caught up with enough members. Use another node, or run `aethel doctor` to see ' +
          'which members it is waiting for.',
        { extra: { accepted: false } },
      );
    case 'twin':
      // Another running process uses this node's identity key.
      return new HttpProblem(
        'identity-in-use',
        `Nothing was written: ${outcome.detail}. Use another node, and restart this node with an empty state ` +
          'directory.',
        {
          extra: { accepted: false },
        },
      );
    case 'precondition':
      return createPreconditionProblem(request, outcome);
    case 'not-found':
      return createNothingToDeleteProblem(request, outcome, isDecidedByMajority);
    case 'full':
      return createStorageLimitProblem(outcome);
    case 'invalid':
      return new HttpProblem(
        'bad-request',
        `Invalid write: ${outcome.detail.slice(0, MAX_QUOTED_DETAIL_LENGTH)}`,
      );
  }
}

function createUnknownOutcomeProblem(request: RequestHead): HttpProblem {
  const remedy =
    parseIdempotencyKey(request) === null
      ? 'Read the key to find out. With an Idempotency-Key, a retry at any node would reveal the outcome.'
      : 'Send the same request with the same Idempotency-Key to any node within ten minutes to learn the outcome.';
  return new HttpProblem(
    'outcome-unknown',
    `The write was proposed, but no majority responded in time, so it may still take effect. ${remedy}`,
  );
}

function createTooFewAcksProblem(outcome: WriteFailure<'acks'>): HttpProblem {
  const { acks, need, root, zones } = outcome;
  const progress =
    zones === undefined ? `on ${acks} of the ${need} members` : `in ${zones.have} of the ${zones.need} zones`;
  const zoneFields = zones === undefined ? {} : { zones: zones.have, need_zones: zones.need };
  return new HttpProblem(
    'too-few-acks',
    `The write is durable, but before the timeout it was confirmed only ${progress} that you requested. The ` +
      'write is accepted and will still be replicated to the others, so do not repeat it.',
    { extra: { accepted: true, acks, need, ...zoneFields, merkle_root: root } },
  );
}

function createTooFewZonesProblem(outcome: WriteFailure<'zones'>): HttpProblem {
  const { reachable, unreachable, need } = outcome;
  const knownZoneCount = reachable.length + unreachable.length;
  const shortfall =
    knownZoneCount < need
      ? `knows only ${knownZoneCount}`
      : `reaches only ${reachable.length} of ${knownZoneCount}`;
  return new HttpProblem(
    'too-few-zones',
    `Nothing was written: the write must be stored in ${need} zones, but this node ${shortfall}, including ` +
      'its own. Check the nodes in the other zones and their AETHEL_ZONE, or request fewer zones with w.',
    {
      extra: {
        accepted: false,
        reachable_zones: reachable,
        unreachable_zones: unreachable,
        need_zones: need,
      },
    },
  );
}

function createPreconditionProblem(request: RequestHead, outcome: WriteFailure<'precondition'>): HttpProblem {
  const { version, winner: currentRecord } = outcome;
  const condition = parseConditionScope(request);
  const absence = condition === 'local' ? 'has no value on this node' : 'has no value';
  const state = version === null ? absence : `is at version ${version}`;
  const detail = outcome.isReplayed
    ? `An earlier attempt with this Idempotency-Key has failed, so use a new one. The key ${state}.`
    : `The condition of the write failed. The key ${state}. Read the key again before you retry.`;
  return new HttpProblem('precondition-failed', detail + getWeakTagHint(request), {
    headers: outcome.isReplayed ? REPLAYED_HEADER : {},
    extra: { version, condition, current: toRecordSummaryResponse(currentRecord) },
  });
}

function createNothingToDeleteProblem(
  request: RequestHead,
  outcome: WriteFailure<'not-found'>,
  isDecidedByMajority: boolean,
): HttpProblem {
  const { key, index, winner: currentRecord } = outcome;
  const quotedKey = JSON.stringify(key.slice(0, MAX_QUOTED_KEY_LENGTH));
  const detail = `Nothing to delete: the key ${quotedKey} has no value${isDecidedByMajority ? '' : ' on this node'}.`;
  const current = toRecordSummaryResponse(currentRecord);
  if (isDecidedByMajority)
    return new HttpProblem('not-found', detail, { extra: { key, current, condition: 'majority' } });

  const isBatch = request.method === 'POST' && request.url?.includes('/lattice/state') === true;
  if (!isBatch) return new HttpProblem('not-found', detail, { extra: { key, current } });

  // The field `index` is the position of the failed delete in the batch.
  return new HttpProblem(
    'not-found',
    `${detail} Nothing of the batch was written. Remove this delete, and send the batch again.`,
    {
      extra: { key, index, current },
    },
  );
}

function createStorageLimitProblem(outcome: WriteFailure<'full'>): HttpProblem {
  const { quota: limitName, bytes, maxBytes, remedy } = outcome;
  const { location, field, setting } = STORAGE_LIMIT_DESCRIPTIONS[limitName];
  return new HttpProblem(
    'storage-full',
    `Nothing was written: the records use ${bytes} of at most ${maxBytes} bytes ${location} (${setting}). ` +
      `${remedy} Alternatively, raise ${setting}.`,
    { extra: { accepted: false, [field]: bytes, [`${field}_max`]: maxBytes } },
  );
}
