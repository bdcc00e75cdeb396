/** What a node says about itself and the members it knows. */
import * as z from 'zod';
import {
  Digest,
  EpochMs,
  ForcedModeSchema,
  LinkStateSchema,
  PeerId,
  SyncModeSchema,
  Incarnation,
} from './fields.ts';

/** How many absent members a status lists; `absent_count` has the total. */
export const ABSENT_TOLD_MAX = 64;

export const HealthResponse = z.object({ status: z.literal('healthy') });
export type HealthResponse = z.infer<typeof HealthResponse>;

const warnings = z
  .array(z.string())
  .optional()
  .describe('Problems that need attention although the node serves, such as a lung that reaches nobody.');

export const ReadyResponse = z.object({
  status: z.enum(['ready', 'not ready']),
  reasons: z
    .array(z.string())
    .describe(
      'Why the node is not ready. Empty when it is. Where reads are closed, only clients with a token learn it.',
    ),
  warnings,
});
export type ReadyResponse = z.infer<typeof ReadyResponse>;

const LinkStatusResponse = z.object({
  state: LinkStateSchema.describe(
    'What the failure detector concludes from the last answers over this lung.',
  ),
  last_heard_ms: z.number().nullable().describe('Milliseconds since the peer was last heard. Null: never.'),
  rtt_ms: z.number().nullable().describe('Last measured round trip in milliseconds. Null: not measured.'),
});
export type LinkStatusResponse = z.infer<typeof LinkStatusResponse>;

const PeerStatusResponse = z.object({
  peer_id: PeerId,
  zone: z.string().optional().describe('The zone that the peer signed. Absent: it has none.'),
  url: z.string().nullable().describe('Base URL at which the peer answers HTTP. Null: not known.'),
  p2p: LinkStatusResponse.describe('The peer over P2P.'),
  http: LinkStatusResponse.describe('The peer over HTTP.'),
  merkle_root: Digest.nullable().describe('The root that the peer last reported. Null: not known.'),
});

const AbsentMember = z.object({
  peer_id: PeerId,
  last_heard_at: EpochMs.nullable().describe('Milliseconds since the Unix epoch. Null: not known.'),
  counts_until: EpochMs.nullable().describe(
    'When the member stops counting if it stays silent and this node keeps running (AETHEL_MEMBER_ABSENCE_MS). ' +
      'Null: it no longer counts.',
  ),
});

const Zone = z.object({
  name: z.string().describe('AETHEL_ZONE of its members.'),
  counted: z.number().int().positive().describe('Its members that count for `w=`.'),
  reachable: z
    .number()
    .int()
    .nonnegative()
    .describe('How many of them would answer now, this node included.'),
});

const MembersResponse = z
  .object({
    admitted: z
      .number()
      .int()
      .nonnegative()
      .optional()
      .describe('Members on the list, this node and absent ones included. It is the same on all nodes.'),
    counted: z.number().int().positive().describe('Members that `w=all` waits for, this node included.'),
    needed_majority: z.number().int().positive().describe('Members that `w=majority` waits for.'),
    zones: z
      .array(Zone)
      .optional()
      .describe('The zones for `w=zones:N`, by name. Absent: no member has one.'),
    active_view: z
      .array(z.string())
      .optional()
      .describe(
        'The peer ids of the members that this node keeps contact with. Only in a cluster with more members than ' +
          'AETHEL_FULL_MESH_MAX; `peers` then lists these, and others only while they are in contact.',
      ),
    absent_count: z
      .number()
      .int()
      .nonnegative()
      .describe('Members met before and not heard now, by this node or by those that watch them.'),
    absent: z
      .array(AbsentMember)
      .describe(
        `The absent members, longest silent first, at most ${ABSENT_TOLD_MAX} without \`members=all\`.`,
      ),
    counting: z
      .array(PeerId)
      .optional()
      .describe('With `members=all`: the other members that count for `w=`.'),
  })
  .describe('The members that a write with `w=` counts.');

export const StatusResponse = z.object({
  success: z.literal(true),
  name: z.string().describe('The node’s name (AETHEL_NODE_NAME, or the host name).'),
  slot: z
    .number()
    .int()
    .nonnegative()
    .nullable()
    .describe(
      'The slot of the shared volume that holds this node’s state. Null: the node has a directory of its own.',
    ),
  zone: z.string().optional().describe('The node’s zone (AETHEL_ZONE). Absent: it has none.'),
  enabled: z.boolean().describe('Whether the configuration enables P2P.'),
  started: z.boolean().describe('Whether P2P is running.'),
  libp2p_available: z.boolean().describe('Always true: every build contains libp2p.'),
  error: z.string().nullable().describe('Why P2P is not running, as a code like `p2p_start_timeout`.'),
  http_sync_enabled: z.boolean().describe('Always true: the HTTP lung cannot be switched off.'),
  sync_mode: SyncModeSchema.describe(
    'The lung that carries data now. `P2P` or `HTTP` means that members were heard over it; `NONE`, that ' +
      'nobody is heard.',
  ),
  forced_mode: ForcedModeSchema,
  mode_since: EpochMs.describe('When `sync_mode` last changed, in milliseconds since the Unix epoch.'),
  last_switch: z
    .object({ from: SyncModeSchema, to: SyncModeSchema, reason: z.string(), at: EpochMs })
    .nullable()
    .describe('The last change of `sync_mode`. Null: none since the start.'),
  heartbeat_active: z.boolean().describe('Whether P2P runs or an HTTP peer is known.'),
  peer_id: PeerId,
  topic: z.string().describe('The gossipsub topic of the cluster.'),
  listen_multiaddrs: z.array(z.string()).describe('Addresses on which P2P listens.'),
  bootstrap_peers: z.array(z.string()).describe('Addresses that the node dials for ever, as configured.'),
  peer_count: z.number().int().nonnegative().describe('Peers that P2P reaches now.'),
  has_peers: z.boolean().describe('Whether P2P reaches any peer.'),
  merkle_root: Digest,
  state_size: z.number().int().nonnegative().describe('Keys that have a value.'),
  state_bytes: z
    .number()
    .int()
    .nonnegative()
    .optional()
    .describe('Approximate memory of the records, in bytes.'),
  state_bytes_max: z
    .number()
    .int()
    .nullable()
    .optional()
    .describe('Limit of `state_bytes`. Writes beyond it are answered with 507.'),
  store_bytes: z
    .number()
    .int()
    .nonnegative()
    .optional()
    .describe('Approximate size of the records in the store, in bytes.'),
  store_bytes_max: z
    .number()
    .int()
    .nullable()
    .optional()
    .describe('Limit of `store_bytes`. Writes beyond it are answered with 507. Null: the disk is the limit.'),
  peers: z.array(PeerStatusResponse).describe('Every member that this node knows.'),
  members: MembersResponse.optional(),
  local_health: z
    .number()
    .optional()
    .describe(
      'The factor by which the node lengthens its timeouts because its own timers are late: 1 (none) to 9.',
    ),
  conditions: z
    .array(
      z.object({
        name: z.string().describe('The label of the condition in the metrics.'),
        text: z.string().describe('What is wrong.'),
        remedy: z.string().describe('What to do.'),
        blocks_readiness: z.boolean().describe('Whether `/ready` answers 503 because of it.'),
      }),
    )
    .optional()
    .describe('Everything that is wrong with the node now.'),
  warnings,
});
export type StatusResponse = z.infer<typeof StatusResponse>;

export const IdentityResponse = z.object({
  success: z.literal(true),
  peer_id: PeerId,
  listen_addrs: z.array(z.string()).describe('Addresses on which P2P listens.'),
  incarnation: Incarnation,
  time: EpochMs.optional().describe(
    'The node’s clock, in milliseconds since the Unix epoch. Absent in release 2.0.',
  ),
});
export type IdentityResponse = z.infer<typeof IdentityResponse>;

export const NodesResponse = z.object({
  success: z.literal(true),
  nodes: z.array(z.string()).describe('Base URLs of the HTTP peers that this node knows.'),
  count: z.number().int().nonnegative(),
});
export type NodesResponse = z.infer<typeof NodesResponse>;

export const SwitchResponse = z.object({
  success: z.literal(true),
  forced_mode: ForcedModeSchema,
  sync_mode: SyncModeSchema.describe(
    'The lung that carries data now. It follows `forced_mode` within moments.',
  ),
});
export type SwitchResponse = z.infer<typeof SwitchResponse>;

export const RestoreResponse = z.object({ success: z.literal(true) });
export type RestoreResponse = z.infer<typeof RestoreResponse>;

export const CertifyResponse = z.object({
  success: z.literal(true),
  admitted: z.number().int().nonnegative().describe('Members on the list now.'),
});
export type CertifyResponse = z.infer<typeof CertifyResponse>;

export const GapResponse = z.object({ success: z.literal(true) });
export type GapResponse = z.infer<typeof GapResponse>;

export const LeaveResponse = z.object({ success: z.literal(true) });
export type LeaveResponse = z.infer<typeof LeaveResponse>;

/** The data of a server-sent event. `event` is a LatticeEvent of node/protocol/events.ts, checked loosely here. */
export const EventEnvelope = z.object({
  id: z.number().int().nonnegative(),
  at: EpochMs,
  event: z.looseObject({ type: z.string() }),
});
export type EventEnvelope = z.infer<typeof EventEnvelope>;
