/**
 * Parses the messages of a node's event stream (`GET /api/lattice/events`) for the demo's server. The stream begins
 * with a snapshot of the node's status, and continues with one message for each event.
 *
 * A node may run a newer version than the demo, so events of an unknown type are ignored.
 */
import { z } from 'zod';
import {
  EventEnvelope,
  ForcedModeSchema,
  LinkStateSchema,
  LungNameSchema,
  SyncModeSchema,
} from '../node/http/schemas.ts';
import type { TimestampedEvent, LatticeEvent } from '../node/protocol/events.ts';
import type { Digest, NodeId } from '../node/protocol/ids.ts';
import type { StatusSnapshot } from './cluster-view.ts';

/**
 * Parses an event together with its sequence number and time.
 *
 * @param text The JSON data of one server-sent event.
 * @returns The event, or null if it is invalid or has an unknown type.
 */
export function parseDatedEvent(text: string): TimestampedEvent | null {
  const envelope = EventEnvelope.safeParse(parseJsonOrNull(text));
  if (!envelope.success) return null;

  const event = LatticeEventSchema.safeParse(envelope.data.event);
  if (!event.success) return null;

  return { id: envelope.data.id, at: envelope.data.at, event: event.data };
}

/**
 * Parses the status with which a node begins its stream.
 *
 * @param text The JSON data of the `snapshot` message.
 * @returns The status, or null if it is invalid.
 */
export function parseSnapshot(text: string): StatusSnapshot | null {
  const snapshot = SnapshotSchema.safeParse(parseJsonOrNull(text));
  return snapshot.data ?? null;
}

function parseJsonOrNull(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

const NodeIdSchema = z.string().transform((text) => text as NodeId);
const DigestSchema = z.string().transform((text) => text as Digest);
const CountSchema = z.number().int().nonnegative();
/** The strategies by which two nodes compare their states and repair the difference. */
const StrategySchema = z.enum(['equal', 'delta', 'snapshot', 'descent']);

const LinkSchema = z.object({ state: LinkStateSchema });

const SnapshotSchema: z.ZodType<StatusSnapshot> = z.object({
  peer_id: z.string(),
  zone: z.string().optional(),
  sync_mode: SyncModeSchema,
  forced_mode: ForcedModeSchema,
  merkle_root: z.string(),
  state_size: CountSchema,
  peers: z.array(z.object({ peer_id: z.string(), p2p: LinkSchema, http: LinkSchema })),
  members: z.object({ active_view: z.array(z.string()).optional() }).optional(),
});

/**
 * The events that a node can report. The schema mirrors `LatticeEvent` in node/protocol/events.ts, which documents each
 * event and its fields. A `lung` is one of the node's two transports, P2P or HTTP.
 */
const LatticeEventSchema: z.ZodType<LatticeEvent> = z.discriminatedUnion('type', [
  z.object({
    type: z.literal('lung'),
    lung: LungNameSchema,
    state: z.enum(['up', 'down']),
    reason: z.string(),
  }),
  z.object({ type: z.literal('mode'), from: SyncModeSchema, to: SyncModeSchema, reason: z.string() }),
  z.object({ type: z.literal('forced'), mode: ForcedModeSchema }),
  z.object({
    type: z.literal('peer'),
    peer: NodeIdSchema,
    lung: LungNameSchema,
    from: LinkStateSchema,
    to: LinkStateSchema,
    reason: z.string(),
  }),
  z.object({
    type: z.literal('root'),
    root: DigestSchema,
    size: CountSchema,
    cause: z.enum(['write', 'gossip', 'push', 'sync']),
  }),
  z.object({
    type: z.literal('divergence'),
    peer: NodeIdSchema,
    lung: LungNameSchema,
    local: DigestSchema,
    remote: DigestSchema,
  }),
  z.object({
    type: z.literal('reconciliation'),
    peer: NodeIdSchema,
    lung: LungNameSchema,
    strategy: StrategySchema,
    pulled: CountSchema,
    pushed: CountSchema,
    roundTrips: CountSchema,
    tookMs: z.number().nonnegative(),
    outcome: z.enum(['equal', 'unlike', 'failed']),
    reason: z.string(),
  }),
  z.object({
    type: z.literal('strategy'),
    peer: NodeIdSchema,
    lung: LungNameSchema,
    strategy: StrategySchema,
    reason: z.string(),
  }),
  z.object({ type: z.literal('hedged'), records: CountSchema, members: CountSchema }),
  z.object({
    type: z.literal('limited'),
    peer: NodeIdSchema,
    lung: LungNameSchema,
    bytes: CountSchema,
    isRecord: z.boolean(),
  }),
  z.object({ type: z.literal('conflict'), key: z.string(), siblings: CountSchema }),
  z.object({ type: z.literal('crowded'), key: z.string(), siblings: CountSchema }),
  z.object({
    type: z.literal('equivocation'),
    author: NodeIdSchema,
    sequence: CountSchema,
    evidence: z.tuple([z.string(), z.string()]),
  }),
  z.object({ type: z.literal('restored'), sequence: CountSchema, peer: NodeIdSchema }),
  z.object({
    type: z.literal('member'),
    peer: NodeIdSchema,
    counts: z.boolean(),
    reason: z.enum(['met', 'left', 'dismissed']),
    members: CountSchema,
  }),
  z.object({ type: z.literal('stamps'), leadMs: z.number(), own: CountSchema }),
  z.object({
    type: z.literal('twin'),
    peer: NodeIdSchema,
    instance: z.string(),
    sinceMs: CountSchema,
    isOurs: z.boolean(),
    stops: z.boolean(),
  }),
  z.object({ type: z.literal('caught_up'), recoveredFrom: NodeIdSchema.nullable() }),
  z.object({ type: z.literal('recovered'), members: CountSchema }),
  z.object({ type: z.literal('collected'), tombstones: CountSchema }),
  z.object({ type: z.literal('damaged'), values: CountSchema, unrepaired: CountSchema }),
  z.object({
    type: z.literal('disputed'),
    peer: NodeIdSchema,
    records: CountSchema,
    keys: z.array(z.string()),
  }),
  z.object({ type: z.literal('clock'), isSane: z.boolean(), offsetMs: z.number() }),
  z.object({
    type: z.literal('refused'),
    peer: NodeIdSchema.nullable(),
    lung: LungNameSchema,
    what: z.enum(['record', 'message', 'peer']),
    reason: z.string(),
  }),
]);
