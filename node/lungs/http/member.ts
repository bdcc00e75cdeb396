/**
 * How members authenticate each other over HTTP. Every request and every answer carries a MAC under a key that only
 * holders of the cluster's key can derive. A request is bound to its receiver, its time and a nonce. An answer is bound
 * to the nonce of its request.
 *
 *   key      = HKDF-SHA256(cluster key, info "aethel/http/v1"), 32 bytes
 *   request  = aethel-member, aethel-to, aethel-time (ms), aethel-nonce (16 bytes, hex),
 *              aethel-digest (SHA-256 of the body, hex), aethel-mac
 *   answer   = aethel-member, aethel-mac; answers about the state also have aethel-records, aethel-wall
 *
 * Only a plain GET of the state, which asks who answers at a URL, may leave out `aethel-to`. Replaying a request at
 * another member gains nothing.
 *
 * The digest of the body is a header of its own, so that a non-member is refused before any of the body is read.
 */
import {
  createHash,
  createHmac,
  createSecretKey,
  hkdfSync,
  timingSafeEqual,
  type KeyObject,
} from 'node:crypto';
import type { Clock } from '../../ports.ts';
import type { NodeId } from '../../protocol/ids.ts';

export const STATE_PATH = '/api/lattice/state';
export const SYNC_PATH = '/api/lattice/sync';
export const IDENTITY_PATH = '/api/lattice/p2p/identity';
export const STATUS_PATH = '/api/lattice/p2p/status';

export const MEMBER_HEADER = 'aethel-member';
/** the member that should answer */
export const TO_HEADER = 'aethel-to';
export const TIME_HEADER = 'aethel-time';
export const NONCE_HEADER = 'aethel-nonce';
export const DIGEST_HEADER = 'aethel-digest';
export const MAC_HEADER = 'aethel-mac';
/** number of records behind the root of an answer, see Beacon */
export const RECORDS_HEADER = 'aethel-records';
/** appended to that number when the member's store lost records */
export const HEALING_SUFFIX = ';healing';
/** wall clock of the sender, ms, unsmoothed: receivers compare clocks and must notice when this one is set */
export const WALL_HEADER = 'aethel-wall';

/**
 * The port at which the sender answers HTTP, on the address from which it connects. The MAC does not cover this hint.
 * Whoever answers there must authenticate, and is asked only while the sender cannot be reached otherwise.
 */
export const PORT_HEADER = 'aethel-port';

/** What members derive from the cluster's key. */
export interface MemberKey {
  /** of the handshake, 32 bytes */
  readonly psk: Uint8Array;
  /** of the MACs */
  readonly mac: KeyObject;
}

/** The current keys. They may change while the node runs, so ask for them each time. */
export interface MemberKeys {
  /** the key that this node uses for its own requests */
  readonly own: MemberKey;
  /** a second key that members may use while the cluster key is being rotated */
  readonly accepted: MemberKey | null;
}

export function acceptedOf({ own, accepted }: MemberKeys): readonly MemberKey[] {
  return accepted === null ? [own] : [own, accepted];
}

export interface RequestFacts {
  readonly method: string;
  /** path and query as sent */
  readonly target: string;
  readonly member: NodeId;
  /** '' when the sender does not know who will answer */
  readonly to: NodeId | '';
  /** ms since the epoch, by the sender's clock */
  readonly time: number;
  readonly nonce: string;
  /** the header's value, '' when absent */
  readonly ifNoneMatch: string;
  /** SHA-256 of the body, hex */
  readonly digest: string;
}

export interface AnswerFacts {
  /** nonce of the request that is answered */
  readonly nonce: string;
  readonly status: number;
  readonly member: NodeId;
  /** headers' values, '' when absent */
  readonly etag: string;
  readonly records: string;
  readonly wall: string;
  readonly digest: string;
}

export function memberKeyOf(clusterKey: Uint8Array): MemberKey {
  const derived = (info: string): Uint8Array =>
    new Uint8Array(hkdfSync('sha256', clusterKey, new Uint8Array(0), info, 32));
  return { psk: derived('aethel/http-psk/v2'), mac: createSecretKey(derived('aethel/http/v1')) };
}

export function requestMac(key: MemberKey, facts: RequestFacts): string {
  const { method, target, member, to, time, nonce, ifNoneMatch, digest } = facts;
  return mac(key, [
    'aethel/http-request/v1',
    method,
    target,
    member,
    to,
    String(time),
    nonce,
    ifNoneMatch,
    digest,
  ]);
}

export function answerMac(key: MemberKey, facts: AnswerFacts): string {
  const { nonce, status, member, etag, records, wall, digest } = facts;
  return mac(key, ['aethel/http-response/v1', nonce, String(status), member, etag, records, wall, digest]);
}

/** Compares in constant time. */
export function isSameMac(given: string, right: string): boolean {
  return (
    given.length === right.length &&
    timingSafeEqual(Buffer.from(given, 'latin1'), Buffer.from(right, 'latin1'))
  );
}

export function digestOf(body: Uint8Array): string {
  return createHash('sha256').update(body).digest('hex');
}

/**
 * Fields cannot contain line breaks: HTTP forbids them in targets and headers, and all others are numbers and names.
 */
function mac(key: MemberKey, lines: readonly string[]): string {
  return createHmac('sha256', key.mac).update(lines.join('\n')).digest('hex');
}

/**
 * The wall clock at the start, advanced by the monotonic clock. When the wall clock is set while the process runs, old
 * nonces stay invalid and new requests stay valid.
 *
 * @returns ms since the epoch, as an integer
 */
export function steadyTime(clock: Clock): () => number {
  const offset = clock.wallMs() - clock.monotonicMs();
  return () => Math.round(offset + clock.monotonicMs());
}

/** @returns null for a header that is not a whole number */
export function numberIn(header: string): number | null {
  return /^[0-9]{1,15}$/.test(header) ? Number(header) : null;
}
