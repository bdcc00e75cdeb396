/**
 * Converts the node's internal types to the JSON of the HTTP API, whose field names are in snake_case. The routes in
 * this folder use these functions to build their responses.
 *
 * The `to…` functions return objects. The `format…` functions return JSON text, into which each value is inserted
 * exactly as it is stored. Values are never parsed again, so a value cannot lose digits or overflow the stack here.
 *
 * Several functions handle conflicts. A key has a conflict if it was written concurrently. One record then wins, and
 * the other records are its siblings.
 */
import type { LinkStatus, NodeStatus, PeerStatus, ProofDocument, ReadEntry } from '../../ports.ts';
import type { RecordSummary } from '../../protocol/inputs-effects.ts';
import type { QuotaUsage } from '../../protocol/state/write.ts';
import { MAX_LISTED_ABSENT_MEMBERS, MAX_VALUE_BYTES } from '../schemas.ts';
import type { LinkStatusResponse, RecordSummaryResponse, StatusResponse } from '../schemas.ts';

interface StatusViewOptions {
  /** Whether to list all members (nodes of the cluster). Otherwise only the first few absent members are listed. */
  readonly includesAllMembers: boolean;
}

/** Builds the response to `GET /api/lattice/p2p/status`. */
export function toStatusResponse(
  status: NodeStatus,
  options: StatusViewOptions = { includesAllMembers: false },
): StatusResponse {
  const aliveP2pPeerCount = status.peers.filter((peer) => peer.p2p.state === 'alive').length;
  const addressFailures = status.addressFailures.map(({ durationMs, ...otherFields }) => ({
    ...otherFields,
    duration_ms: durationMs,
  }));
  return {
    success: true,
    name: status.name,
    slot: status.slot,
    ...(status.zone === null ? {} : { zone: status.zone }),
    enabled: status.p2p.enabled,
    started: status.p2p.started,
    // `libp2p_available` and `http_sync_enabled` are constant. Every build contains libp2p, and HTTP is always on.
    libp2p_available: true,
    error: status.p2p.error,
    http_sync_enabled: true,
    sync_mode: status.mode,
    forced_mode: status.forcedMode,
    mode_since: status.modeSince,
    last_switch: status.lastSwitch,
    heartbeat_active: status.p2p.started || status.httpUrls.length > 0,
    peer_id: status.peerId,
    topic: status.p2p.topic,
    listen_multiaddrs: [...status.p2p.listenMultiaddrs],
    bootstrap_peers: [...status.p2p.bootstrapPeers],
    ...(status.isDialOutOnly ? { dial_out_only: true } : {}),
    ...(addressFailures.length === 0 ? {} : { address_failures: addressFailures }),
    peer_count: aliveP2pPeerCount,
    has_peers: aliveP2pPeerCount > 0,
    merkle_root: status.root,
    state_size: status.size,
    state_bytes: status.usage.memory.bytes,
    state_bytes_max: getFiniteLimit(status.usage.memory),
    store_bytes: status.usage.store.bytes,
    store_bytes_max: getFiniteLimit(status.usage.store),
    peers: status.peers.map(toPeerResponse),
    local_health: roundToTwoDecimals(status.localHealth),
    warnings: toWarningMessages(status.conditions),
    conditions: status.conditions.map(({ blocksReadiness, ...otherFields }) => ({
      ...otherFields,
      blocks_readiness: blocksReadiness,
    })),
    unconfirmed_writes: status.unconfirmedWrites,
    members: toMembersResponse(status.members, options),
  };
}

/** Returns a message with a remedy for each condition (current trouble of the node) that does not block readiness. */
export function toWarningMessages(conditions: NodeStatus['conditions']): string[] {
  const warnings = conditions.filter((condition) => !condition.blocksReadiness);
  return warnings.map(({ text, remedy }) => `${text}. ${remedy}`);
}

/**
 * Describes a record without its value. A refused write reports the key's current record in this form. Returns null if
 * there is no record. In this file, a record whose `value` is null stands for a delete.
 */
export function toRecordSummaryResponse(summary: RecordSummary | null): RecordSummaryResponse | null {
  if (summary === null) return null;

  const { version, author, timestamp, value } = summary;
  return { version, author, timestamp, deleted: value === null };
}

/** Returns the JSON text of one entry of a listing. */
export function formatListingEntry(entry: ReadEntry): string {
  return `{${formatEntryFields(entry)}}`;
}

/**
 * Returns the JSON body of the response to a read of one key.
 *
 * @param extraFields JSON text of additional fields, such as `"a":1`, or an empty string.
 */
export function formatEntryResponse(entry: ReadEntry, extraFields: string): string {
  const suffix = extraFields === '' ? '' : `,${extraFields}`;
  return `{"success":true,${formatEntryFields(entry)}${suffix}}`;
}

/** Returns the JSON fields that list the siblings of a deleted key, for the 404 response. */
export function formatDeletedKeyFields({ siblings }: ReadEntry): string {
  const siblingsJson = siblings.map(formatSibling).join(',');
  return `"conflict":${siblings.length > 0},"siblings":[${siblingsJson}]`;
}

/**
 * Returns a JSON array of the conflicting records that a write has replaced. Values are included only as long as their
 * total size stays within the size limit of a single value.
 */
export function formatReplacedRecords(replacedRecords: readonly RecordSummary[]): string {
  let remainingBytes = MAX_VALUE_BYTES;
  const recordTexts = replacedRecords.map((record) => {
    const { value } = record;
    remainingBytes -= Buffer.byteLength(value ?? '');
    const jsonWithoutValue = JSON.stringify(toRecordSummaryResponse(record));

    // The value is an empty string if it is lost, or if it was omitted from the result of a large batch.
    const isValueUnavailable = value === '';
    if (remainingBytes < 0 || isValueUnavailable) return jsonWithoutValue;

    const jsonWithoutClosingBrace = jsonWithoutValue.slice(0, -1);
    return `${jsonWithoutClosingBrace},"value":${value ?? 'null'}}`;
  });
  return `[${recordTexts.join(',')}]`;
}

/** Returns the JSON field that adds a Merkle proof to a response. */
export function formatProofField(proof: ProofDocument): string {
  return `"proof":${JSON.stringify(proof)}`;
}

function toPeerResponse(peer: PeerStatus): StatusResponse['peers'][number] {
  return {
    peer_id: peer.peerId,
    ...(peer.zone === null ? {} : { zone: peer.zone }),
    url: peer.url,
    ...(peer.isDialOutOnly ? { dial_out_only: true } : {}),
    p2p: toLinkResponse(peer.p2p),
    http: toLinkResponse(peer.http),
    merkle_root: peer.root,
  };
}

function toLinkResponse(link: LinkStatus): LinkStatusResponse {
  return { state: link.state, last_heard_ms: link.timeSinceLastSeenMs, rtt_ms: link.rttMs };
}

/** Builds the field `members` of the status. schemas/node.ts explains each of its fields. */
function toMembersResponse(
  members: NodeStatus['members'],
  options: StatusViewOptions,
): StatusResponse['members'] {
  const listedAbsentMembers = options.includesAllMembers
    ? members.absent
    : members.absent.slice(0, MAX_LISTED_ABSENT_MEMBERS);
  return {
    ...(members.admitted === null ? {} : { admitted: members.admitted }),
    counted: members.counted,
    needed_majority: members.majority,
    ...(members.zones.length > 0 ? { zones: [...members.zones] } : {}),
    ...(members.activeView ? { active_view: [...members.activeView] } : {}),
    absent_count: members.absent.length,
    ...(options.includesAllMembers ? { counting: [...members.countedIds] } : {}),
    absent: listedAbsentMembers.map((member) => ({
      peer_id: member.id,
      last_heard_at: member.lastSeenAtMs,
    })),
  };
}

/** Returns the limit in bytes, or null if there is no limit. JSON cannot represent Infinity. */
function getFiniteLimit({ maxBytes }: QuotaUsage): number | null {
  return Number.isFinite(maxBytes) ? maxBytes : null;
}

function roundToTwoDecimals(value: number): number {
  return Math.round(100 * value) / 100;
}

/** The author and the version need no escaping, because nodes generate them from characters that are safe in JSON. */
function formatEntryFields(entry: ReadEntry): string {
  const { key, value, version, author, timestamp, expiresAt, siblings } = entry;
  const expiryField = expiresAt === undefined ? '' : `"expires_at":${expiresAt},`;
  const hasConflict = siblings.length > 0;
  const siblingsJson = hasConflict ? siblings.map(formatSibling).join(',') : '';
  return (
    `"key":${JSON.stringify(key)},"value":${value ?? 'null'},"version":"${version}","author":"${author}",` +
    `"timestamp":${timestamp},${expiryField}"conflict":${hasConflict},"siblings":[${siblingsJson}]`
  );
}

function formatSibling({ value, version, author, timestamp }: ReadEntry['siblings'][number]): string {
  return (
    `{"value":${value ?? 'null'},"deleted":${value === null},"version":"${version}","author":"${author}",` +
    `"timestamp":${timestamp}}`
  );
}
