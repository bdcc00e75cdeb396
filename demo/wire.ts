/**
 * Translates events of nodes into events of the view. A node may be newer than its observer, so unknown kinds of events
 * are ignored.
 */
import { z } from 'zod';
import {
  EventEnvelope,
  ForcedModeSchema,
  LinkStateSchema,
  LungNameSchema,
  SyncModeSchema,
} from '../node/http/schemas.ts';
import type { DatedEvent, LatticeEvent } from '../node/protocol/events.ts';
import type { Digest, NodeId } from '../node/protocol/ids.ts';
import type { StatusSnapshot } from './view.ts';

/** @param text JSON of one server-sent event @returns null for an unknown or invalid event */
export function parseDatedEvent(text: string): DatedEvent | null {
  const envelope = EventEnvelope.safeParse(parseJson(text));
  if (!envelope.success) return null;
  const event = LatticeEventSchema.safeParse(envelope.data.event);
  return event.success ? { id: envelope.data.id, at: envelope.data.at, event: event.data } : null;
}

/** @param text JSON of the `snapshot` that begins a stream @returns null if it is invalid */
export function parseSnapshot(text: string): StatusSnapshot | null {
  return SnapshotSchema.safeParse(parseJson(text)).data ?? null;
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

const nodeId = z.string().transform((text) => text as NodeId);
const digest = z.string().transform((text) => text as Digest);
const count = z.number().int().nonnegative();
const StrategySchema = z.enum(['equal', 'delta', 'snapshot', 'descent']);

const LinkSchema = z.object({ state: LinkStateSchema });
const SnapshotSchema: z.ZodType<StatusSnapshot> = z.object({
  peer_id: z.string(),
  zone: z.string().optional(),
  sync_mode: SyncModeSchema,
  forced_mode: ForcedModeSchema,
  merkle_root: z.string(),
  state_size: count,
  peers: z.array(z.object({ peer_id: z.string(), p2p: LinkSchema, http: LinkSchema })),
  members: z.object({ active_view: z.array(z.string()).optional() }).optional(),
});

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
    peer: nodeId,
    lung: LungNameSchema,
    from: LinkStateSchema,
    to: LinkStateSchema,
    reason: z.string(),
  }),
  z.object({
    type: z.literal('root'),
    root: digest,
    size: count,
    cause: z.enum(['write', 'gossip', 'push', 'sync']),
  }),
  z.object({
    type: z.literal('divergence'),
    peer: nodeId,
    lung: LungNameSchema,
    local: digest,
    remote: digest,
  }),
  z.object({
    type: z.literal('reconciliation'),
    peer: nodeId,
    lung: LungNameSchema,
    strategy: StrategySchema,
    pulled: count,
    pushed: count,
    roundTrips: count,
    tookMs: z.number().nonnegative(),
    outcome: z.enum(['equal', 'unlike', 'failed']),
    reason: z.string(),
  }),
  z.object({
    type: z.literal('strategy'),
    peer: nodeId,
    lung: LungNameSchema,
    strategy: StrategySchema,
    reason: z.string(),
  }),
  z.object({ type: z.literal('hedged'), records: count, members: count }),
  z.object({
    type: z.literal('limited'),
    peer: nodeId,
    lung: LungNameSchema,
    bytes: count,
    isRecord: z.boolean(),
  }),
  z.object({ type: z.literal('conflict'), key: z.string(), siblings: count }),
  z.object({ type: z.literal('crowded'), key: z.string(), siblings: count }),
  z.object({
    type: z.literal('equivocation'),
    author: nodeId,
    sequence: count,
    evidence: z.tuple([z.string(), z.string()]),
  }),
  z.object({ type: z.literal('restored'), sequence: count, peer: nodeId }),
  z.object({
    type: z.literal('member'),
    peer: nodeId,
    counts: z.boolean(),
    reason: z.enum(['met', 'silent', 'resting', 'left', 'dismissed']),
    members: count,
  }),
  z.object({ type: z.literal('stamps'), leadMs: z.number(), own: count }),
  z.object({
    type: z.literal('twin'),
    peer: nodeId,
    instance: z.string(),
    sinceMs: count,
    isOurs: z.boolean(),
    stops: z.boolean(),
  }),
  z.object({ type: z.literal('caught_up'), recoveredFrom: nodeId.nullable() }),
  z.object({ type: z.literal('recovered'), members: count }),
  z.object({ type: z.literal('collected'), tombstones: count }),
  z.object({ type: z.literal('damaged'), values: count, unrepaired: count }),
  z.object({ type: z.literal('disputed'), peer: nodeId, records: count, keys: z.array(z.string()) }),
  z.object({ type: z.literal('clock'), isSane: z.boolean(), offsetMs: z.number() }),
  z.object({
    type: z.literal('refused'),
    peer: nodeId.nullable(),
    lung: LungNameSchema,
    what: z.enum(['record', 'message', 'peer']),
    reason: z.string(),
  }),
]);
