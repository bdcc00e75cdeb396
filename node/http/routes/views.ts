/**
 * Converts the node's own types to the snake_case of the HTTP contract.
 *
 * Entries are concatenated as text, with each value's JSON inserted as it is stored. Values are not parsed again, so a
 * record cannot lose digits or exhaust the stack here.
 */
import type { LinkStatus, NodeStatus, ProofDocument, ReadEntry } from '../../ports.ts';
import type { RecordSummary } from '../../protocol/inputs-effects.ts';
import type { Usage } from '../../protocol/state/write.ts';
import { ABSENT_TOLD_MAX, VALUE_BYTES_MAX } from '../schemas.ts';
import type { LinkStatusResponse, RecordSummaryResponse, StatusResponse } from '../schemas.ts';

/** The answer of `GET /api/lattice/p2p/status`. */
export function statusView(status: NodeStatus, { hasAllMembers } = { hasAllMembers: false }): StatusResponse {
  const absent = hasAllMembers ? status.members.absent : status.members.absent.slice(0, ABSENT_TOLD_MAX);
  const reached = status.peers.filter((peer) => peer.p2p.state === 'alive').length;
  return {
    success: true,
    name: status.name,
    slot: status.slot,
    ...(status.zone !== null && { zone: status.zone }),
    enabled: status.p2p.enabled,
    started: status.p2p.started,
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
    peer_count: reached,
    has_peers: reached > 0,
    merkle_root: status.root,
    state_size: status.size,
    state_bytes: status.usage.memory.bytes,
    state_bytes_max: limitOf(status.usage.memory),
    store_bytes: status.usage.store.bytes,
    store_bytes_max: limitOf(status.usage.store),
    peers: status.peers.map((peer) => ({
      peer_id: peer.peerId,
      ...(peer.zone !== null && { zone: peer.zone }),
      url: peer.url,
      p2p: linkView(peer.p2p),
      http: linkView(peer.http),
      merkle_root: peer.root,
    })),
    local_health: Math.round(100 * status.localHealth) / 100,
    warnings: warningsView(status.conditions),
    conditions: status.conditions.map(({ blocksReadiness, ...rest }) => ({
      ...rest,
      blocks_readiness: blocksReadiness,
    })),
    members: {
      ...(status.members.admitted !== null && { admitted: status.members.admitted }),
      counted: status.members.counted,
      needed_majority: status.members.majority,
      ...(status.members.zones.length > 0 && { zones: [...status.members.zones] }),
      ...(status.members.activeView && { active_view: [...status.members.activeView] }),
      absent_count: status.members.absent.length,
      ...(hasAllMembers && { counting: [...status.members.counting] }),
      absent: absent.map(({ id, heardAtMs, countsUntilMs }) => ({
        peer_id: id,
        last_heard_at: heardAtMs,
        counts_until: countsUntilMs,
      })),
    },
  };
}

function limitOf({ bytesMax }: Usage): number | null {
  return Number.isFinite(bytesMax) ? bytesMax : null;
}

/** JSON text of an Entry of the contract. */
export function entryText(entry: ReadEntry): string {
  return `{${entryFieldsText(entry)}}`;
}

/** JSON text of an EntryResponse of the contract. @param extraText more members: `"a":1`, or '' */
export function entryResponseText(entry: ReadEntry, extraText: string): string {
  return `{"success":true,${entryFieldsText(entry)}${extraText === '' ? '' : `,${extraText}`}}`;
}

/** JSON members of a problem: the siblings of a key without a value. */
export function absentText({ siblings }: ReadEntry): string {
  return `"conflict":${siblings.length > 0},"siblings":[${siblings.map(siblingText).join(',')}]`;
}

/** The current record of a key, for a client whose write was refused because of it; null when the node has none. */
export function summaryView(summary: RecordSummary | null): RecordSummaryResponse | null {
  if (summary === null) return null;
  const { version, author, timestamp, value } = summary;
  return { version, author, timestamp, deleted: value === null };
}

/**
 * JSON text of the records that a write over a conflict replaced. Values are included until their total reaches the
 * size limit of one value.
 */
export function replacedText(replaced: readonly RecordSummary[]): string {
  let left = VALUE_BYTES_MAX;
  const texts = replaced.map((summary) => {
    const { value } = summary;
    left -= Buffer.byteLength(value ?? '');
    const head = JSON.stringify(summaryView(summary));
    // '' is the value of a record whose bytes are lost, or that a large batch left out.
    return left < 0 || value === '' ? head : `${head.slice(0, -1)},"value":${value ?? 'null'}}`;
  });
  return `[${texts.join(',')}]`;
}

/** JSON members that a proof adds to an answer. */
export function proofText(proof: ProofDocument): string {
  return `"proof":${JSON.stringify(proof)}`;
}

/** Authors and versions are generated by nodes and contain no character that JSON escapes. */
function entryFieldsText({ key, value, version, author, timestamp, expiresAt, siblings }: ReadEntry): string {
  const expiry = expiresAt === undefined ? '' : `"expires_at":${expiresAt},`;
  const others = siblings.length === 0 ? '' : siblings.map(siblingText).join(',');
  return (
    `"key":${JSON.stringify(key)},"value":${value ?? 'null'},"version":"${version}","author":"${author}",` +
    `"timestamp":${timestamp},${expiry}"conflict":${siblings.length > 0},"siblings":[${others}]`
  );
}

function siblingText({ value, version, author, timestamp }: ReadEntry['siblings'][number]): string {
  return (
    `{"value":${value ?? 'null'},"deleted":${value === null},"version":"${version}","author":"${author}",` +
    `"timestamp":${timestamp}}`
  );
}

function linkView(link: LinkStatus): LinkStatusResponse {
  return { state: link.state, last_heard_ms: link.lastHeardMs, rtt_ms: link.rttMs };
}

/** The conditions that do not block readiness, each with its remedy. */
export function warningsView(conditions: NodeStatus['conditions']): string[] {
  return conditions.filter((one) => !one.blocksReadiness).map(({ text, remedy }) => `${text}. ${remedy}`);
}
