/**
 * Defines the responses in which a node describes itself and the other members of its cluster, and the responses to an
 * operator's commands. A lung is one of the node's two transports, libp2p (P2P) or HTTP. The query parameter `w=` of a
 * write sets how many members must store the write before the client gets its response.
 *
 * The exported names that end in `Response` become type names in the OpenAPI document.
 */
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

/** The maximum number of absent members that a status lists by default. The field `absent_count` has the total. */
export const MAX_LISTED_ABSENT_MEMBERS = 64;

/** The response to `GET /health`. */
export const HealthResponse = z.object({ status: z.literal('healthy') });
export type HealthResponse = z.infer<typeof HealthResponse>;

const warningsField = z
  .array(z.string())
  .optional()
  .describe(
    'Problems that need attention although the node serves requests, such as a transport that reaches no member.',
  );

/** The response to `GET /ready`. */
export const ReadyResponse = z.object({
  status: z.enum(['ready', 'not ready']),
  reasons: z
    .array(z.string())
    .describe(
      'Why the node is not ready. Empty if the node is ready. If reads require a token, only clients with a ' +
        'token receive the reasons.',
    ),
  warnings: warningsField,
});
export type ReadyResponse = z.infer<typeof ReadyResponse>;

/** The state of the link to one peer over one lung. */
const LinkStatusResponse = z.object({
  state: LinkStateSchema.describe(
    'What the failure detector concludes from the latest responses over this lung.',
  ),
  last_heard_ms: z
    .number()
    .nullable()
    .describe('Milliseconds since the peer was last seen. Null if it was never seen.'),
  rtt_ms: z
    .number()
    .nullable()
    .describe('Last measured round trip in milliseconds. Null if it has not been measured.'),
});
export type LinkStatusResponse = z.infer<typeof LinkStatusResponse>;

const PeerStatusResponse = z.object({
  peer_id: PeerId,
  zone: z.string().optional().describe('The zone that the peer signed. Absent if no zone is set.'),
  url: z.string().nullable().describe('Base URL at which the peer serves HTTP. Null if unknown.'),
  dial_out_only: z.literal(true).optional().describe('Present if the peer accepts no incoming connections.'),
  p2p: LinkStatusResponse.describe('The state of the peer over P2P.'),
  http: LinkStatusResponse.describe('The state of the peer over HTTP.'),
  merkle_root: Digest.nullable().describe('The root that the peer last reported. Null if unknown.'),
});

/** A member that is unreachable now. It still counts towards majorities. */
const AbsentMember = z.object({
  peer_id: PeerId,
  last_heard_at: EpochMs.nullable().describe('Milliseconds since the Unix epoch. Null if unknown.'),
});

/** A configured address at which the latest attempt to reach a member has failed. */
const AddressFailure = z.object({
  address: z.string().describe('An entry of AETHEL_LATTICE_NODES or AETHEL_P2P_BOOTSTRAP.'),
  step: z
    .enum(['dns', 'proxy', 'connect', 'tls', 'response', 'authentication'])
    .describe('The step of the connection that failed.'),
  reason: z.string().describe('The latest error.'),
  duration_ms: z.number().int().nonnegative().describe('For how long all attempts have failed.'),
});

/** A site or rack that may fail as a whole. */
const Zone = z.object({
  name: z.string().describe('The name of the zone, which is the AETHEL_ZONE of its members.'),
  counted: z.number().int().positive().describe('The zone’s members that count for `w=`.'),
  reachable: z
    .number()
    .int()
    .nonnegative()
    .describe('How many of these members are reachable now, this node included.'),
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
    needed_majority: z.number().int().positive().describe('Members that a write waits for by default.'),
    zones: z
      .array(Zone)
      .optional()
      .describe('The zones for `w=zones:N`, by name. Absent if no member has a zone.'),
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
      .describe(
        'Known members that are not currently seen by this node or by the members that monitor them.',
      ),
    absent: z
      .array(AbsentMember)
      .describe(
        `The absent members, longest silent first, at most ${MAX_LISTED_ABSENT_MEMBERS} without \`members=all\`.`,
      ),
    counting: z
      .array(PeerId)
      .optional()
      .describe('With `members=all`: the other members that count for `w=`.'),
  })
  .describe('The members that a write with `w=` counts.');

/** A problem that the node currently has. */
const Condition = z.object({
  name: z.string().describe('The label of the condition in the metrics.'),
  text: z.string().describe('What is wrong.'),
  remedy: z.string().describe('What to do.'),
  blocks_readiness: z.boolean().describe('Whether `/ready` responds with 503 because of this condition.'),
});

/** The response to `GET /api/lattice/p2p/status`. */
export const StatusResponse = z.object({
  success: z.literal(true),
  name: z.string().describe('The node’s name (AETHEL_NODE_NAME, or the host name).'),
  slot: z
    .number()
    .int()
    .nonnegative()
    .nullable()
    .describe(
      'The slot of the shared volume that holds this node’s state. Null if the node has its own directory.',
    ),
  zone: z.string().optional().describe('The node’s zone (AETHEL_ZONE). Absent if no zone is set.'),
  enabled: z.boolean().describe('Whether the configuration enables P2P.'),
  started: z.boolean().describe('Whether P2P is running.'),
  libp2p_available: z.boolean().describe('Always true: every build contains libp2p.'),
  error: z.string().nullable().describe('Why P2P is not running, as a code like `p2p_start_timeout`.'),
  http_sync_enabled: z.boolean().describe('Always true: the HTTP lung cannot be switched off.'),
  sync_mode: SyncModeSchema.describe(
    'The lung that carries data now. `P2P` or `HTTP` means that members are reachable over that lung. `NONE` means ' +
      'that no member is reachable.',
  ),
  forced_mode: ForcedModeSchema,
  mode_since: EpochMs.describe('When `sync_mode` last changed, in milliseconds since the Unix epoch.'),
  last_switch: z
    .object({ from: SyncModeSchema, to: SyncModeSchema, reason: z.string(), at: EpochMs })
    .nullable()
    .describe('The last change of `sync_mode`. Null if the mode has not changed since the node started.'),
  heartbeat_active: z.boolean().describe('Whether P2P runs or an HTTP peer is known.'),
  peer_id: PeerId,
  topic: z.string().describe('The gossipsub topic of the cluster.'),
  listen_multiaddrs: z
    .array(z.string())
    .describe('Addresses on which P2P listens, or the advertised addresses if there are any.'),
  bootstrap_peers: z
    .array(z.string())
    .describe('The configured addresses, which the node never stops dialling.'),
  dial_out_only: z.literal(true).optional().describe('Present if AETHEL_DIAL_OUT_ONLY is set.'),
  address_failures: z
    .array(AddressFailure)
    .optional()
    .describe('The configured addresses that fail now. Absent if there are none.'),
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
    .describe('Limit of `state_bytes`. Writes beyond the limit get status 507.'),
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
    .describe(
      'Limit of `store_bytes`. Writes beyond the limit get status 507. Null if only the disk limits the size.',
    ),
  peers: z.array(PeerStatusResponse).describe('Every member that this node knows.'),
  unconfirmed_writes: z
    .number()
    .int()
    .nonnegative()
    .optional()
    .describe(
      'Keys written or deleted at this node that are not yet known to be on a majority of the members. Keep the ' +
        'node’s disk until this is 0.',
    ),
  members: MembersResponse.optional(),
  local_health: z
    .number()
    .describe(
      'The factor by which the node lengthens its timeouts because its own timers are late: 1 (none) to 9.',
    ),
  conditions: z.array(Condition).optional().describe('Everything that is wrong with the node now.'),
  warnings: warningsField,
});
export type StatusResponse = z.infer<typeof StatusResponse>;

/** The response to `GET /api/lattice/p2p/identity`. */
export const IdentityResponse = z.object({
  success: z.literal(true),
  peer_id: PeerId,
  listen_addrs: z
    .array(z.string())
    .describe('Addresses on which P2P listens, or the advertised addresses if there are any.'),
  incarnation: Incarnation,
  time: EpochMs.describe('The node’s clock, in milliseconds since the Unix epoch.'),
});
export type IdentityResponse = z.infer<typeof IdentityResponse>;

/** The response to `GET /api/lattice/nodes`. */
export const NodesResponse = z.object({
  success: z.literal(true),
  nodes: z.array(z.string()).describe('Base URLs of the HTTP peers that this node knows.'),
  count: z.number().int().nonnegative(),
});
export type NodesResponse = z.infer<typeof NodesResponse>;

/** The response to an operator who forces the node to use one lung, or lets the node choose again. */
export const SwitchResponse = z.object({
  success: z.literal(true),
  forced_mode: ForcedModeSchema,
  sync_mode: SyncModeSchema.describe(
    'The lung that carries data now. It follows `forced_mode` within moments.',
  ),
});
export type SwitchResponse = z.infer<typeof SwitchResponse>;

/** The response to an operator who records that the cluster is being restored from a backup. */
export const RestoreResponse = z.object({ success: z.literal(true) });
export type RestoreResponse = z.infer<typeof RestoreResponse>;

/** The response to an operator who admits or removes members. */
export const CertifyResponse = z.object({
  success: z.literal(true),
  admitted: z.number().int().nonnegative().describe('Members on the list now.'),
});
export type CertifyResponse = z.infer<typeof CertifyResponse>;

/** The response to an operator who acknowledges a gap in the audit log. */
export const GapResponse = z.object({ success: z.literal(true) });
export type GapResponse = z.infer<typeof GapResponse>;

/** The response to an operator who removes this node from the cluster permanently. */
export const LeaveResponse = z.object({ success: z.literal(true) });
export type LeaveResponse = z.infer<typeof LeaveResponse>;

/**
 * The data of a server-sent event. The field `event` holds a `LatticeEvent` (node/protocol/events.ts), of which this
 * schema checks only the `type` field.
 */
export const EventEnvelope = z.object({
  id: z.number().int().nonnegative(),
  at: EpochMs,
  event: z.looseObject({ type: z.string() }),
});
export type EventEnvelope = z.infer<typeof EventEnvelope>;
