/**
 * Turns a checked request into the node's write, and the outcome into an answer or a problem. PUT, DELETE and batches
 * share this table.
 */
import type { IncomingMessage } from 'node:http';
import type { WriteAnswer } from '../../ports.ts';
import type { AckDemand, Precondition, WriteEntry } from '../../protocol/inputs-effects.ts';
import { requiresContact, sessionHeader, sessionOf } from './consistency.ts';
import { idempotencyKeyOf } from './idempotency-cache.ts';
import { weakTagsNote } from '../request/etags.ts';
import { HttpProblem } from '../../errors.ts';
import { stoppingProblem } from '../middleware/problems.ts';
import { parseQuery } from '../request/query.ts';
import type { RouteContext } from './context.ts';
import { ACK_TIMEOUT_MS, WriteQuery } from '../schemas.ts';
import { summaryView } from './views.ts';

type Written = Extract<WriteAnswer, { ok: true }>;
type Unwritten = Extract<WriteAnswer, { ok: false }>;

const ZONES = 'zones:';

/**
 * `w`, `timeout_ms` and `signatures` of a write.
 *
 * @returns null: this node alone and no signatures, which `w=1` means too
 * @throws HttpProblem for a bad query, or a client that may not see the signatures
 */
export function ackDemandOf(
  { assertReaderOfAll }: Pick<RouteContext, 'assertReaderOfAll'>,
  request: IncomingMessage,
): AckDemand | null {
  const { w = '1', timeout_ms: timeout, signatures } = parseQuery(request, WriteQuery);
  const timeoutMs = timeout === undefined ? ACK_TIMEOUT_MS : Number(timeout);
  if (signatures !== '1') return w === '1' ? null : { ...parseW(w), timeoutMs };
  // A version is a hash of key and value, so it would let the client test guesses about other writes.
  assertReaderOfAll(request);
  return { ...parseW(w), timeoutMs, withSignatures: true };
}

/** Refuses a write with a malformed header before its body is read. @throws HttpProblem */
export function assertWriteHeaders(request: IncomingMessage): void {
  for (const parse of [deadlineOf, idempotencyKeyOf, requiresContact, sessionOf]) parse(request);
}

function parseW(w: string): Pick<AckDemand, 'need' | 'zones'> {
  if (w === 'majority' || w === 'all') return { need: w };
  if (!w.startsWith(ZONES)) return { need: Number(w) };
  const zones = Number(w.slice(ZONES.length));
  return { need: zones, zones };
}

/** The field `acks` of a successful answer, and the signatures if there are any, as JSON text. */
export function acksText({ acks, acknowledgements }: Written): string {
  if (acknowledgements === undefined) return `"acks":${acks}`;
  const shown = acknowledgements.map(({ records, signatures }) => ({
    versions: records,
    signatures: signatures.map(({ member, signature }) => ({
      peer_id: member,
      signature: Buffer.from(signature).toString('base64'),
    })),
  }));
  return `"acks":${acks},"acknowledgements":${JSON.stringify(shown)}`;
}

/** Rejects with HttpProblem when nothing was written, or when fewer members acknowledged it than the client asked. */
export async function write(
  { api, closing }: Pick<RouteContext, 'api' | 'closing'>,
  request: IncomingMessage,
  entries: readonly WriteEntry[],
  precondition: Precondition | null,
  acks: AckDemand | null,
): Promise<Written> {
  if (closing.aborted) throw stoppingProblem({ mayBeWritten: false });
  const outcome = await api.write(entries, precondition, acks, deadlineOf(request));
  if (outcome.ok) return outcome;
  // An earlier try of the same client may have deleted the key, so that delete belongs to its session too.
  const isInEffect = outcome.reason === 'acks' || (outcome.reason === 'not-found' && entries.length === 1);
  throw problemOf(request, outcome).withHeaders(sessionHeader(api, request, isInEffect ? entries : []));
}

function deadlineOf({ headers }: IncomingMessage): number | undefined {
  const deadline = headers['aethel-deadline'];
  if (deadline === undefined) return undefined;
  if (/^[0-9]{1,15}$/.test(String(deadline))) return Number(deadline);
  throw new HttpProblem('bad-request', 'Aethel-Deadline: must be milliseconds since the Unix epoch.');
}

/**
 * Conditions are checked against this node's own state. Another node may have a different one at the same moment, so
 * the answer says that the check was local.
 */
export const LOCAL = 'local';

function problemOf(request: IncomingMessage, outcome: Unwritten): HttpProblem {
  switch (outcome.reason) {
    case 'acks': {
      const { acks, need, root, zones } = outcome;
      const where =
        zones === undefined
          ? `on ${acks} of the ${need} members`
          : `in ${zones.have} of the ${zones.need} zones`;
      const ofZones = zones && { zones: zones.have, need_zones: zones.need };
      return new HttpProblem(
        'too-few-acks',
        `The write is durable ${where} that you asked for. It is accepted and will reach the others; ` +
          'do not repeat it.',
        { extra: { accepted: true, acks, need, ...ofZones, merkle_root: root } },
      );
    }
    case 'members': {
      const { reachable, need } = outcome;
      return new HttpProblem(
        'too-few-members',
        `Nothing was written: the write needs ${need} members, but only ${reachable} are reachable, including ` +
          'this one.',
        { extra: { accepted: false, reachable, need } },
      );
    }
    case 'zones': {
      const { reachable, unreachable, need } = outcome;
      const known = reachable.length + unreachable.length;
      const why = known < need ? `knows only ${known}` : `reaches only ${reachable.length} of ${known}`;
      return new HttpProblem(
        'too-few-zones',
        `Nothing was written: the write needs ${need} zones, but this node ${why}, including its own.`,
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
    case 'clock':
      return new HttpProblem('bad-clock', `Nothing was written: ${outcome.detail}`, {
        extra: { accepted: false },
      });
    case 'late':
      return new HttpProblem('too-late', 'Nothing was written: the deadline has passed.', {
        extra: { accepted: false, now: Date.now() },
      });
    case 'outsider':
      return new HttpProblem(
        'not-admitted',
        'Nothing was written: the operator has revoked this node, or has not admitted it. Use another node.',
        { extra: { accepted: false } },
      );
    case 'healing':
      return new HttpProblem('healing', 'Nothing was written.', { extra: { accepted: false } });
    case 'recovering':
      return new HttpProblem(
        'recovering',
        'Nothing was written: this node has lost records, and refuses conditional writes and writes with w= until it ' +
          'has caught up with enough members. Use another node, or see `aethel doctor`.',
        { extra: { accepted: false } },
      );
    case 'twin':
      return new HttpProblem('identity-in-use', `Nothing was written: ${outcome.detail}.`, {
        extra: { accepted: false },
      });
    case 'precondition': {
      const { version, winner } = outcome;
      const what = version === null ? 'The key has no value here.' : `The key is at version ${version}.`;
      return new HttpProblem('precondition-failed', what + weakTagsNote(request), {
        extra: { version, condition: LOCAL, current: summaryView(winner) },
      });
    }
    case 'not-found': {
      const { key, index, winner } = outcome;
      const what = `Nothing to delete: the key ${JSON.stringify(key.slice(0, 80))} has no value here.`;
      const isBatch = request.method === 'POST' && request.url?.includes('/lattice/state') === true;
      return new HttpProblem('not-found', isBatch ? `${what} Nothing of the batch was written.` : what, {
        extra: { key, ...(isBatch ? { index } : {}), current: summaryView(winner) },
      });
    }
    case 'full': {
      const { of, bytes, bytesMax, remedy } = outcome;
      const { what, field, setting } = LIMITS[of];
      return new HttpProblem(
        'storage-full',
        `Nothing was written: the records use ${bytes} of at most ${bytesMax} bytes ${what} (${setting}). ` +
          `${remedy} Or raise the limit.`,
        { extra: { accepted: false, [field]: bytes, [`${field}_max`]: bytesMax } },
      );
    }
    case 'invalid':
      return new HttpProblem('bad-request', `Invalid write: ${outcome.detail.slice(0, 300)}`);
  }
}

/** How an answer describes each limit when it is reached. */
const LIMITS = {
  memory: { what: 'of memory', field: 'state_bytes', setting: 'AETHEL_STATE_BYTES_MAX' },
  store: { what: 'in the store', field: 'store_bytes', setting: 'AETHEL_STORE_BYTES_MAX' },
} as const;
