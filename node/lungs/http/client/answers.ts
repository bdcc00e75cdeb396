/**
 * The questions that the lung asks with a GET, and the parsing of their answers. The parser does not trust the sender's
 * types.
 */
import { TOLD_MEMBERS_MAX } from '../../../ports.ts';
import { CodecError } from '../../../protocol/codec.ts';
import type { Beacon } from '../../../protocol/inputs-effects.ts';
import { isNodeId, type Digest, type NodeId } from '../../../protocol/ids.ts';
import { VersionVector } from '../../../protocol/state/version-vector.ts';
import type { SizeFailure } from '../../../protocol/sync/page-size.ts';
import { parseJson, type Answer, type Call } from './member-client.ts';
import { STATE_BYTES_MAX } from '../options.ts';
import { isLoopbackHost } from './proxies.ts';
import { isLoopbackUrl, type Endpoint } from './endpoint.ts';

/** An answer that a member encrypted for this request. */
export type Authenticated = Extract<Answer, { kind: 'authenticated' }>;

const P2P_ADDRESSES_MAX = 16;
const NO_BODY = new Uint8Array(0);

/** @param to the member that must answer; '' accepts any */
export function getOf(
  kind: Call['kind'],
  to: NodeId | '',
  target: string,
  ifNoneMatch: string,
  timeoutMs: number,
): Call {
  return {
    kind,
    method: 'GET',
    to,
    target,
    ifNoneMatch,
    body: NO_BODY,
    answerBytesMax: STATE_BYTES_MAX,
    heldMs: 0,
    timeoutMs,
    controller: new AbortController(),
  };
}

/**
 * Reads an answer of the state route: 200 with a root, or 304 for the root that was asked about.
 *
 * @returns null when the answer is neither
 */
export function beaconIn(answer: Authenticated, endpoint: Endpoint, asked?: Digest): Beacon | null {
  if (answer.status === 304 && asked !== undefined) {
    endpoint.records = answer.records ?? endpoint.records;
    return beaconOf(asked, endpoint.records ?? 0, answer);
  }
  if (answer.status !== 200) return null;
  const state = parseJson(answer.body);
  if (typeof state !== 'object' || state === null || !('merkle_root' in state)) return null;
  const root = state.merkle_root;
  if (typeof root !== 'string' || !/^[0-9a-f]{64}$/.test(root)) return null;
  const size = 'state_size' in state && Number.isSafeInteger(state.state_size) ? Number(state.state_size) : 0;
  endpoint.records = answer.records ?? Math.max(0, size);
  const beacon = beaconOf(root as Digest, endpoint.records, answer);
  return 'vector' in state ? { ...beacon, vector: vectorIn(state.vector) } : beacon;
}

/** @returns null unless it is a version vector in base64 */
function vectorIn(field: unknown): VersionVector | null {
  try {
    return typeof field === 'string' ? VersionVector.decode(Buffer.from(field, 'base64')) : null;
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
}

/** HTTP answers do not contain the neighbours of the member, or whether it rests. */
function beaconOf(root: Digest, records: number, { wallMs, flags }: Authenticated): Beacon {
  return { root, records, wallMs, isWatching: false, isResting: false, ...flags, vector: null };
}

/** The P2P addresses in an answer of the identity route, which the member at this URL gave. */
export function addressesIn(identity: unknown, url: string): readonly string[] | null {
  if (typeof identity !== 'object' || identity === null || !('listen_addrs' in identity)) return null;
  const { listen_addrs: addresses } = identity;
  if (!Array.isArray(addresses)) return null;
  // Dialled from here, the loopback address of another machine leads to this node itself.
  const isNear = isLoopbackUrl(url);
  return addresses
    .filter((address) => typeof address === 'string')
    .filter((address) => isNear || !isLoopbackHost(address.split('/')[2] ?? ''))
    .slice(0, P2P_ADDRESSES_MAX);
}

/** The members in an answer of the status route that have a URL. */
export function membersIn(status: unknown): readonly { readonly peer: NodeId; readonly url: string }[] {
  if (typeof status !== 'object' || status === null || !('peers' in status)) return [];
  const { peers } = status;
  if (!Array.isArray(peers)) return [];
  return peers.slice(0, TOLD_MEMBERS_MAX).flatMap((one: unknown) => {
    if (typeof one !== 'object' || one === null || !('peer_id' in one) || !('url' in one)) return [];
    const { peer_id: peer, url } = one;
    return typeof peer === 'string' && isNodeId(peer) && typeof url === 'string' ? [{ peer, url }] : [];
  });
}

/** Whether a proxy refused the size of the request. */
export function isTooLarge(answer: Answer): boolean {
  return answer.kind === 'failed' && answer.isTooLarge === true;
}

/** Whether the size of a question, or of its answer, may be the reason why it failed. */
export function doubtOf(answer: Answer): SizeFailure {
  if (isTooLarge(answer)) return 'refused';
  return answer.kind === 'failed' && answer.isCut ? 'cut' : null;
}
