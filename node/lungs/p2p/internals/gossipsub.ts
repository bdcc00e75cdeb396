/**
 * All that the lung needs of gossipsub beyond its exported type. gossipsub.test.ts runs it against the real library.
 *
 * @see @libp2p/gossipsub, `gossipsub.ts`, `stream.ts`, `utils/time-cache.ts` and `score/message-deliveries.ts`
 */
import type { GossipSub } from '@chainsafe/libp2p-gossipsub';

/** Members of gossipsub's class that its exported type leaves out. */
interface Internals {
  getMeshPeers(topic: string): readonly string[];
  /** With `accept`, the message is forwarded to the mesh before the call returns. */
  reportMessageValidationResult(id: string, from: string, result: 'accept'): void;
  /** by topic */
  readonly mesh: Map<string, Set<string>>;
  /** by peer */
  readonly streamsOutbound: Map<string, OutboundStream>;
  readonly seenCache: { clear(): void };
  readonly publishedMessageIds: { clear(): void };
  readonly score: { readonly deliveryRecords: { clear(): void } };
}

interface OutboundStream {
  readonly rawStream: { readonly writeBufferLength: number };
  /** gossipsub counts a message as not sent if this throws */
  pushPrefixed(data: { readonly byteLength: number }): void;
}

/** A message that gossipsub has received and not forwarded yet. */
export interface Received {
  readonly topic: string;
  readonly id: string;
  /** the peer that sent it to this node */
  readonly from: string;
}

/** Frames up to this size always pass: gossipsub does not repeat a GRAFT or a PRUNE. No record fits in one. */
const CONTROL_BYTES_MAX = 160;

/** The ids of the peers to which gossipsub forwards. */
export function meshOf(gossip: GossipSub, topic: string): readonly string[] {
  return internalsOf(gossip).getMeshPeers(topic);
}

/** gossipsub documents this call for its option `asyncValidation`. */
export function forwardToMesh(gossip: GossipSub, { id, from }: Received): void {
  internalsOf(gossip).reportMessageValidationResult(id, from, 'accept');
}

/**
 * Forwards a message to exactly these peers, as a large cluster needs (ADR 67). gossipsub forwards only to its mesh, so
 * they replace the mesh during the call.
 */
export function forwardTo(gossip: GossipSub, message: Received, peers: readonly string[]): void {
  const { mesh: meshes } = internalsOf(gossip);
  const mesh = meshes.get(message.topic);
  if (peers.length === 0 || mesh === undefined) return;
  meshes.set(message.topic, new Set(peers));
  try {
    forwardToMesh(gossip, message);
  } finally {
    meshes.set(message.topic, mesh);
  }
}

/**
 * Drops gossip for a peer that has not taken the earlier messages yet. Anti-entropy brings it those records. Call it
 * before libp2p starts.
 *
 * A stream carries one window of 256 KiB in a round trip, and clients can write more. gossipsub would queue all of it
 * and then close the stream, so a bulk load would cause a failover.
 */
export function skipSlowPeers(gossip: GossipSub, backlogBytesMax: number): void {
  const streams = internalsOf(gossip).streamsOutbound;
  const set = streams.set.bind(streams);
  streams.set = (peer, stream) => {
    const push = stream.pushPrefixed.bind(stream);
    stream.pushPrefixed = (data) => {
      if (data.byteLength > CONTROL_BYTES_MAX && stream.rawStream.writeBufferLength > backlogBytesMax)
        throw new Error('the peer reads too slowly');
      push(data);
    };
    return set(peer, stream);
  };
}

/**
 * gossipsub expires message ids by the wall clock, oldest first, and stops at the first that is still valid. After the
 * clock is set back, that id would keep all later ones until the clock has caught up. So the caches are emptied then.
 * A message may arrive twice as a result, which is harmless.
 */
export function clearCachesWhenClockGoesBack(gossip: GossipSub): void {
  const { seenCache, publishedMessageIds, score } = internalsOf(gossip);
  // gossipsub reads the system's clock, not the node's.
  let lastMs = Date.now();
  gossip.addEventListener('gossipsub:heartbeat', () => {
    const nowMs = Date.now();
    if (nowMs < lastMs)
      for (const cache of [seenCache, publishedMessageIds, score.deliveryRecords]) cache.clear();
    lastMs = nowMs;
  });
}

function internalsOf(gossip: GossipSub): Internals {
  return gossip as unknown as Internals;
}
