/** What both sides of HTTP between members share: paths, headers inside encrypted messages, and keys (ADR 40). */
import { hkdfSync } from 'node:crypto';
import type { IncomingMessage } from 'node:http';

export const STATE_PATH = '/api/lattice/state';
export const SYNC_PATH = '/api/lattice/sync';
export const IDENTITY_PATH = '/api/lattice/p2p/identity';
export const STATUS_PATH = '/api/lattice/p2p/status';

/** number of records behind the root of an answer, see Beacon */
export const RECORDS_HEADER = 'aethel-records';
/** What a member appends to that number: see `Beacon`. */
const SUFFIXES = [
  ['isHealing', ';healing'],
  ['isCatchingUp', ';catching-up'],
  ['isWaiting', ';waiting'],
] as const;
export type StateFlags = Readonly<Partial<Record<(typeof SUFFIXES)[number][0], boolean>>>;
/** wall clock of the sender, ms, unsmoothed: receivers compare clocks and must notice when this one is set */
export const WALL_HEADER = 'aethel-wall';

/**
 * The port at which the sender answers HTTP, on the address from which it connects. This is only a hint.
 * Whoever answers there must authenticate, and is asked only while the sender cannot be reached otherwise.
 */
export const PORT_HEADER = 'aethel-port';

/** What members derive from the cluster's key. */
export interface MemberKey {
  /** of the handshake, 32 bytes */
  readonly psk: Uint8Array;
}

/** The current keys. They may change while the node runs, so ask for them each time. */
export interface MemberKeys {
  /** the key that this node uses for its own requests */
  readonly own: MemberKey;
  /** a second key that members may use while the cluster key is being rotated */
  readonly accepted: MemberKey | null;
}

/** The keys under which members may open a session, our own first. */
export function acceptedOf({ own, accepted }: MemberKeys): readonly MemberKey[] {
  return accepted === null ? [own] : [own, accepted];
}

/** HKDF-SHA256 without a salt (docs/reference/protocol.md). */
export function memberKeyOf(clusterKey: Uint8Array): MemberKey {
  return { psk: new Uint8Array(hkdfSync('sha256', clusterKey, new Uint8Array(0), 'aethel/http-psk/v2', 32)) };
}

/**
 * Whether `memberRoutes` will either authenticate this request as a member's or refuse it. Such a request needs no TLS
 * and may use reserved connections, so this must be false for every request that those routes pass on unchecked.
 */
export function isSync({ method, url }: IncomingMessage): boolean {
  return method === 'POST' && url === SYNC_PATH;
}

/** @returns null for a header that is not a whole number */
export function numberIn(header: string): number | null {
  return /^[0-9]{1,15}$/.test(header) ? Number(header) : null;
}

/** The text that follows the number in `RECORDS_HEADER`. */
export function suffixOf(flags: StateFlags = {}): string {
  return SUFFIXES.map(([flag, suffix]) => (flags[flag] ? suffix : '')).join('');
}

/** The inverse of `suffixOf`. */
export function flagsIn(header: string): StateFlags {
  return Object.fromEntries(SUFFIXES.map(([flag, suffix]) => [flag, header.includes(suffix)]));
}
